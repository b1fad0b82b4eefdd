# The smallest cluster whose database outlasts a provider: a control plane node and a worker at each of three
# providers, and no load balancer. The provider d can replace a. ci/lab/tools/manifest fills in what stands in @...@.
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: @CLUSTER@
spec:
  kubernetes:
    version: @VERSION@
    packages: { @PACKAGES@ }
    # Six nodes and a database can keep a small host busy. That must not cause elections.
    etcd: { heartbeat: 250ms, election: 2500ms }
    controllerManager: { extraArgs: { @ELECTION@ } }
    cni: { @CNI@ }
    serviceCidr: 10.96.0.0/16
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
  mesh: { cidr: 10.88.0.0/24 }
  @THREE@@FAILOVER@failover: { pods: true }
  nodePools:
    @THREE@@IN_A@- { name: cp-a, provider: a, region: lab, machineType: 2x2GiB, image: @NODE@, count: 1, roles: [@ROLES@] }
    - { name: cp-b, provider: b, region: lab, machineType: 2x2GiB, image: @NODE@, count: 1, roles: [@ROLES@] }
    @THREE@- { name: cp-c, provider: c, region: lab, machineType: 2x2GiB, image: @NODE@, count: 1, roles: [@ROLES@] }
    @THREE@@IN_D@- { name: cp-d, provider: d, region: lab, machineType: 2x2GiB, image: @NODE@, count: 1, roles: [@ROLES@] }
    @APART@@IN_A@- { name: w-a, provider: a, region: lab, machineType: @TYPE_W@, image: @NODE@, count: 1, roles: [worker], taints: [@TAINTS@] }
    @APART@- { name: w-b, provider: b, region: lab, machineType: @TYPE_W@, image: @NODE@, count: 1, roles: [worker], taints: [@TAINTS@] }
    @APART@- { name: w-c, provider: c, region: lab, machineType: @TYPE_W@, image: @NODE@, count: 1, roles: [worker], taints: [@TAINTS@] }
    @IN_D@- { name: w-d, provider: d, region: lab, machineType: @TYPE_W@, image: @NODE@, count: 1, roles: [worker], taints: [@TAINTS@] }
  ssh:
    user: root
    credentials: { file: @KEY@ }
