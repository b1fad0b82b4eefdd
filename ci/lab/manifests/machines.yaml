# Six machines at three providers that are one libvirt daemon: its three networks see each other
# on the mesh port and ssh only. What stands in @...@ is filled in by ci/lab/tools/manifest.
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: @CLUSTER@
spec:
  providers:
    - name: a
      type: libvirt
      endpoint: lxc:///?roots=@ROOTS@/a&forward=open
      networkCidr: 10.@NETWORK_A@.0.0/24
    - name: b
      type: libvirt
      endpoint: @ENDPOINT_B@
      networkCidr: 10.@NETWORK_B@.0.0/24
    - name: c
      type: libvirt
      endpoint: lxc:///?roots=@ROOTS@/c&forward=open
      networkCidr: 10.@NETWORK_C@.0.0/24
    @OWN@- { name: own, type: static }
  nodePools:
    @OWN@- { name: own, provider: own, hosts: [{ address: @OWN_ADDRESS@ }] }
    - name: a
      provider: a
      region: lab
      machineType: @TYPE_A@
      image: @IMAGE@
      count: @COUNT_A@
    - name: b
      provider: b
      region: lab
      machineType: @TYPE_B@
      image: @IMAGE@
      count: @COUNT_B@
    - name: c
      provider: c
      region: lab
      machineType: @TYPE_C@
      image: @IMAGE@
      count: @COUNT_C@
  ssh:
    user: root
    credentials: { file: @KEY@ }
