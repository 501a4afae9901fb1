# Lets a host stand for 16 clients, because nodes and routers distribute traffic by its source address. Each new flow to the network $2
# gets one of the addresses from $1.150 on.

map=
for i in $(seq 0 15); do
	ip address add "$1.$((150 + i))/32" dev eth0
	map="$map $i : $1.$((150 + i)),"
done
nft -f - <<-END
	table ip clients {
		chain postrouting {
			type nat hook postrouting priority srcnat
			ip daddr $2 snat to numgen random mod 16 map { $map }
		}
	}
END
