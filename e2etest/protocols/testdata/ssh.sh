# OpenSSH on both sides.

# The server has a mount namespace with its own users.
server() {
	mkdir -p /run/sshd
	printf '%s\n' 'root:*:0:0::/:/bin/false' 'guest:*:0:0::/:/bin/sh' 'sshd:*:65534:65534::/:/bin/false' >/run/sshd.passwd
	exec unshare --mount sh -ec 'mount --bind /run/sshd.passwd /etc/passwd && exec "$@"' - \
		"$(command -v sshd)" -D -e -f /dev/null -h "$KEYS/ssh" \
		-o AuthorizedKeysFile="$KEYS/ssh.pub" -o StrictModes=no -o PasswordAuthentication=no -o PidFile=none -o SetEnv="POD=$POD"
}

client() {
	exec ssh -F /dev/null -i "$KEYS/ssh" -o IdentityAgent=none -o BatchMode=yes -o LogLevel=error \
		-o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no \
		"guest@$ADDRESS" 'while read -r _; do echo "pod $POD, client $SSH_CLIENT, process $$"; done'
}

"$@"
