# A cluster at three providers that are one libvirt daemon: a control plane and a load balancer at
# each, workers at two, names by our own name servers. The control plane of a may move to a fourth
# one, d. What stands in @...@ is filled in by
# ci/lab/tools/manifest.
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: @CLUSTER@
spec:
  kubernetes:
    version: @VERSION@
    packages: { @PACKAGES@ }
    upgrade: { maxSurge: 1 }
    # Round trips are short: a lost leader may be missed sooner than by etcd's own 1 s.
    etcd: { @ETCD_TIMES@ }
    cni: { @CNI@ }
    serviceCidr: 10.96.0.0/16
    @ENCRYPTED@apiServer: { encryption: {} }
    @AUTHORITIES@
    # Images stay however full the disk is, because nothing can be fetched again here; and the host may
    # have control groups of version 1.
    kubelet:
      failCgroupV1: false
      imageGCHighThresholdPercent: 100
      imageGCLowThresholdPercent: 99
      evictionHard:
        memory.available: 100Mi
        nodefs.available: 0%
        nodefs.inodesFree: 0%
        imagefs.available: 0%
    # What connection tracking holds is the host's matter.
    kubeProxy:
      conntrack: { maxPerCore: 0, min: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s }
    # The kernel and its control groups are the host's.
    ignorePreflightErrors: [SystemVerification]
  providers:
    - name: a
      type: libvirt
      endpoint: lxc:///?roots=@ROOTS@/a&forward=open
      networkCidr: 10.@NETWORK_A@.0.0/24
    - name: b
      type: libvirt
      endpoint: lxc:///?roots=@ROOTS@/b&forward=open
      networkCidr: 10.@NETWORK_B@.0.0/24
    - name: c
      type: libvirt
      endpoint: lxc:///?roots=@ROOTS@/c&forward=open
      networkCidr: 10.@NETWORK_C@.0.0/24
    - name: d
      type: libvirt
      endpoint: lxc:///?roots=@ROOTS@/d&forward=open
      networkCidr: 10.@NETWORK_D@.0.0/24
    - name: names
      type: builtin
      endpoint: @NAMES@
    @BURST@- { name: own, type: static }
  mesh: { cidr: 10.88.0.0/24 }
  @FAILOVER@failover: { pods: true@DEGRADED@ }
  @LOCAL@trafficDistribution: PreferSameProvider
  nodePools:
    @IN_A@- { name: cp-a, provider: a, region: lab, machineType: @TYPE_CP@, image: @NODE@, count: 1, roles: [control-plane] }
    @IN_D@- { name: cp-d, provider: d, region: lab, machineType: @TYPE_CP@, image: @NODE@, count: 1, roles: [control-plane] }
    - { name: cp-b, provider: b, region: lab, machineType: @TYPE_CP@, image: @NODE@, count: 1, roles: [control-plane] }
    - { name: cp-c, provider: c, region: lab, machineType: @TYPE_CP@, image: @NODE@, count: 1, roles: [control-plane] }
    @USES_A@- { name: w-a, provider: a, region: lab, machineType: 1x1GiB, image: @NODE@, count: 1, roles: [worker] }
    - { name: w-b, provider: b, region: lab, machineType: 1x1GiB, image: @NODE@, count: 1, roles: [worker] }
    @SECOND_ZONE@- { name: w-east-b, provider: b, region: lab, zone: east, machineType: 1x1GiB, image: @NODE@, count: 1, roles: [worker] }
    @WORKER_C@- { name: w-c, provider: c, region: lab, machineType: 1x1GiB, image: @NODE@, count: 1, roles: [worker] }
    @BURST@- { name: own, provider: own, hosts: [{ address: @OWN_ADDRESS@ }], roles: [worker], labels: { burst: "yes" } }
    @BURST@- { name: tainted, provider: b, region: lab, machineType: @CORES@x1GiB, capacity: { cpu: @CORES@, memory: 1Gi }, image: @NODE@, autoscale: { min: 0, max: 3 }, roles: [worker], labels: { burst: "yes" }, taints: [{ key: gpu, effect: NoSchedule }] }
    @BURST@- { name: cloud, provider: c, region: lab, machineType: @CORES@x1GiB, capacity: { cpu: @CORES@, memory: 1Gi }, image: @NODE@, autoscale: { min: 0, max: 3 }, roles: [worker], labels: { burst: "yes" } }
    @USES_A@- { name: lb-a, provider: a, region: lab, machineType: 1x512MiB, image: @IMAGE@, count: 1, roles: [load-balancer] }
    @LB_B@- { name: lb-b, provider: b, region: lab, machineType: 1x512MiB, image: @IMAGE@, count: 1, roles: [load-balancer] }
    - { name: lb-c, provider: c, region: lab, machineType: 1x512MiB, image: @IMAGE@, count: 1, roles: [load-balancer] }
  loadBalancers:
    - name: edge
      pools:
        @USES_A@- lb-a
        @LB_B@- lb-b
        - lb-c
      roles:
        - { name: api, kind: api, port: 6443 }
        @WEB@- { name: web, kind: ingress, port: 80, @WEB_TARGET@ }
        @GATEWAY@- { name: gateway, kind: ingress, port: 8000, service: true }
        @SERVICES@- { name: tcp, kind: ingress, port: 81, service: true, reservedFor: users/both }
        @SERVICES@- { name: udp, kind: ingress, port: 81, protocol: udp, service: true }
        @SERVICES@- { name: fixed, kind: ingress, port: 82, protocol: udp, targetPort: 30082 }
  dns:
    - provider: names
      zone: qlab.test
      hostname: api
      @WEB@alternativeNames: [www]
      loadBalancer: edge
      ttl: @DNS_TTL@
      healthCheck: { @DNS_CHECK@ }
  ssh:
    user: root
    credentials: { file: @KEY@ }
