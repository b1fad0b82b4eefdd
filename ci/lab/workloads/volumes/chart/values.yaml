# The arguments of start.py.
files: 100
megabytes: 1
required: writes
command: exec python3 /scripts/files.py

user: 0
port: 8080
probe: { httpGet: { path: /ready, port: 8080 } }
publishNotReadyAddresses: false
# The pod runs at the provider that the cluster leaves next, so each step moves it.
nodes: { key: quorate.dev/provider, operator: In, values: [a, d] }
