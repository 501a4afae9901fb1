# Answers the pod's readiness probe as soon as servers listen on all ports in the arguments.

for port; do
	until ss --no-header --listening --tcp --udp "sport = :$port" | grep -q .; do sleep 0.2; done
done
exec "$TESTAPP"
