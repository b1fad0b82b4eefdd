# The smallest cluster that can leave a provider with a quorum of pods: one control plane node, and a worker at each of three
# providers. The provider d can replace a. ci/lab/tools/manifest fills in what stands in @...@.
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: @CLUSTER@
spec:
  kubernetes:
    version: @VERSION@
    packages: { @PACKAGES@ }
    cni: { @CNI@ }
    localStorage: {}
    # With leader election, these components would exit when the host is busy, or after the cluster was frozen.
    controllerManager: { extraArgs: { leader-elect: "false" } }
    scheduler: { extraArgs: { leader-elect: "false" } }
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
  nodePools:
    - { name: cp, provider: b, region: lab, machineType: 2x4GiB, image: @NODE@, count: 1, roles: [control-plane] }
    - { name: w-a, provider: a, region: lab, machineType: 2x4GiB, image: @NODE@, count: 1, roles: [worker] }
    - { name: w-b, provider: b, region: lab, machineType: 2x4GiB, image: @NODE@, count: 1, roles: [worker] }
    - { name: w-c, provider: c, region: lab, machineType: 2x4GiB, image: @NODE@, count: 1, roles: [worker] }
  ssh:
    user: root
    credentials: { file: @KEY@ }
