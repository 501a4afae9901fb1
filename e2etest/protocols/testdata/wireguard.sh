# wireguard-go on both sides. Each session is a peer with the address 10.99.0.SESSION, and holds a TCP connection in its tunnel.

# tunnel creates the interface $1 with the key of the peer $2.
tunnel() {
	WG_PROCESS_FOREGROUND=1 wireguard-go "$1" >/dev/null &
	until wg set "$1" private-key "$KEYS/wireguard-$2.key" 2>/dev/null; do sleep 0.1; done
	ip link set "$1" up
}

server() {
	tunnel wg0 server
	for peer in $(seq "$SESSIONS"); do
		wg set wg0 peer "$(cat "$KEYS/wireguard-$peer.pub")" allowed-ips "10.99.0.$peer"
	done
	wg set wg0 listen-port 51820
	ip address add 10.99.0.254/24 dev wg0
	exec socat TCP-LISTEN:7,fork EXEC:"sh $0 answer"
}

# WireGuard follows a peer whose address changes. So the answer contains the address that the server has for it now.
answer() {
	key=$(cat "$KEYS/wireguard-${SOCAT_PEERADDR##*.}.pub")
	while read -r _; do
		echo "pod $POD, client $(wg show wg0 endpoints | awk -v key="$key" '$1 == key { print $2 }')"
	done
}

client() {
	link=wg$SESSION own=10.99.0.$SESSION
	tunnel "$link" "$SESSION"
	wg set "$link" peer "$(cat "$KEYS/wireguard-server.pub")" endpoint "$ADDRESS:51820" allowed-ips 10.99.0.254
	ip address add "$own" peer 10.99.0.254 dev "$link"
	exec socat STDIO "TCP:10.99.0.254:7,bind=$own,so-bindtodevice=$link"
}

"$@"
