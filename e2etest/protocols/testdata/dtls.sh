# OpenSSL's DTLS on both sides. The server is socat, because that of OpenSSL serves one client at a time.

server() {
	exec socat "OPENSSL-DTLS-SERVER:4433,fork,reuseaddr,verify=0,cert=$KEYS/tls.crt,key=$KEYS/tls.key" EXEC:"sh $0 answer"
}

answer() {
	while read -r _; do
		echo "pod $POD, client $SOCAT_PEERADDR:$SOCAT_PEERPORT, process $$"
	done
}

client() {
	exec openssl s_client -dtls1_2 -quiet -verify_quiet -verify_return_error -CAfile "$KEYS/tls.crt" \
		-servername lab.test -connect "$ADDRESS:4433"
}

"$@"
