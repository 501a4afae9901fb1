# dnsmasq, and kdig of Knot DNS. Queries for large.test have three fragments, and so have their answers.

server() {
	text=$(printf '%0250d' 0)
	exec dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file= --user=root --log-facility=- --no-resolv --no-hosts \
		--edns-packet-max=4096 --host-record=small.test,192.0.2.99 \
		--txt-record="large.test$(for _ in $(seq 13); do printf ,%s "$text"; done)"
}

# DNS has no sessions, so any pod may answer. The client neither repeats a query, nor falls back to TCP.
client() {
	while read -r _; do
		answer=$(kdig "@$ADDRESS" large.test TXT +short +notcp +ignore +retry=0 +timeout=2 +bufsize=4096 +padding=3300)
		if [ "${#answer}" -lt 3250 ]; then
			echo "the answer has only ${#answer} bytes" >&2
			exit 1
		fi
		echo "a complete answer"
	done
}

"$@"
