# Caddy, and the client of quic-go. Caddy names the address from which the connection was opened. QUIC may survive a change of it.

server() {
	export XDG_CONFIG_HOME=/run/caddy XDG_DATA_HOME=/run/caddy
	exec caddy run --adapter caddyfile --config - <<-END
		{
			admin off
			auto_https disable_redirects
			default_sni lab.test
		}
		:443 {
			tls $KEYS/tls.crt $KEYS/tls.key
			respond "pod $POD, client {remote}"
		}
	END
}

client() {
	exec http3 "$KEYS/tls.crt" "https://$ADDRESS:443/"
}

"$@"
