# PostgreSQL and psql.

# PostgreSQL refuses to run as root, so it gets a user namespace. Its shared memory ends with its IPC namespace, and its files with
# the node.
server() {
	exec unshare --ipc --map-user=65534 --map-group=65534 sh -e "$0" database
}

database() {
	export PGDATA=/run/database
	initdb --username=guest --auth=trust --no-locale --no-sync
	echo 'host all guest all trust' >>$PGDATA/pg_hba.conf
	exec postgres -c listen_addresses='*' -c unix_socket_directories= -c dynamic_shared_memory_type=mmap -c cluster_name="$POD"
}

client() {
	query="SELECT format('pod %s, client %s:%s, process %s',
		current_setting('cluster_name'), inet_client_addr(), inet_client_port(), pg_backend_pid());"
	while read -r _; do echo "$query"; done |
		psql --no-psqlrc --tuples-only --no-align --set ON_ERROR_STOP=1 "host=$ADDRESS user=guest dbname=postgres"
}

"$@"
