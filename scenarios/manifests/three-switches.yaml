# Three providers that are three networks of one libvirt daemon: the lab's cluster, as ci/lab/lanes/cluster
# builds it. Each has a control plane node and a load balancer, and two have worker nodes. DNS is built in.
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: qlab
spec:
  kubernetes:
    version: v1.35.12
    cni: { name: bridge }
    serviceCidr: 10.96.0.0/16
    # Round-trip times are below a millisecond. The lab itself has shorter times, and drills there predict with those.
    etcd: { heartbeat: 80ms, election: 800ms }
  providers:
    - { name: a, type: libvirt, endpoint: "lxc:///?roots=/var/lib/qlab/a&forward=open", networkCidr: 10.211.0.0/24 }
    - { name: b, type: libvirt, endpoint: "lxc:///?roots=/var/lib/qlab/b&forward=open", networkCidr: 10.212.0.0/24 }
    - { name: c, type: libvirt, endpoint: "lxc:///?roots=/var/lib/qlab/c&forward=open", networkCidr: 10.213.0.0/24 }
    - { name: names, type: builtin, endpoint: /var/lib/qlab/names }
  mesh: { cidr: 10.88.0.0/24 }
  nodePools:
    - { name: cp-a, provider: a, region: lab, machineType: 2x2GiB, image: /var/lib/qlab/image, count: 1, roles: [control-plane] }
    - { name: cp-b, provider: b, region: lab, machineType: 2x2GiB, image: /var/lib/qlab/image, count: 1, roles: [control-plane] }
    - { name: cp-c, provider: c, region: lab, machineType: 2x2GiB, image: /var/lib/qlab/image, count: 1, roles: [control-plane] }
    - { name: w-a, provider: a, region: lab, machineType: 1x1GiB, image: /var/lib/qlab/image, count: 1, roles: [worker] }
    - { name: w-b, provider: b, region: lab, machineType: 1x1GiB, image: /var/lib/qlab/image, count: 1, roles: [worker] }
    - { name: lb-a, provider: a, region: lab, machineType: 1x512MiB, image: /var/lib/qlab/image, count: 1, roles: [load-balancer] }
    - { name: lb-b, provider: b, region: lab, machineType: 1x512MiB, image: /var/lib/qlab/image, count: 1, roles: [load-balancer] }
    - { name: lb-c, provider: c, region: lab, machineType: 1x512MiB, image: /var/lib/qlab/image, count: 1, roles: [load-balancer] }
  loadBalancers:
    - name: edge
      pools: [lb-a, lb-b, lb-c]
      roles:
        - { name: api, kind: api, port: 6443 }
  dns:
    - provider: names
      zone: qlab.test
      hostname: api
      loadBalancer: edge
      ttl: 2s
      healthCheck: { interval: 1s, threshold: 2, timeout: 500ms }
  ssh:
    user: root
    credentials: { file: /var/lib/qlab/key }
