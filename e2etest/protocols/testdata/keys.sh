# Writes the keys of all servers and clients to the working directory. $1 is the address of the server for HTTP/3, and $2 the
# highest number of a session.

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 1 -subj /CN=lab.test \
	-addext "subjectAltName=DNS:lab.test,IP:$1" -keyout tls.key -out tls.crt

ssh-keygen -q -t ed25519 -N '' -f ssh

for peer in server $(seq "$2"); do
	(umask 077 && wg genkey >"wireguard-$peer.key")
	wg pubkey <"wireguard-$peer.key" >"wireguard-$peer.pub"
done
