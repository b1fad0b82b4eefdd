# Three virtual machines at two providers that are one libvirt daemon, of a cloud image: cloud-init lets
# a user in who is not root. What stands in @...@ is filled in by ci/lab/tools/manifest.
apiVersion: quorate.dev/v1
kind: Cluster
metadata:
  name: @CLUSTER@
spec:
  providers:
    - name: a
      type: libvirt
      endpoint: qemu:///system?pool=@CLUSTER@&forward=open@ACCEL@
      networkCidr: 10.@NETWORK_A@.0.0/24
    - name: b
      type: libvirt
      endpoint: qemu:///system?pool=@CLUSTER@&forward=open@ACCEL@
      networkCidr: 10.@NETWORK_B@.0.0/24
  nodePools:
    - name: a
      provider: a
      region: lab
      machineType: @TYPE_A@
      image: @CLUSTER@-image.qcow2
      count: @COUNT_A@
    - name: b
      provider: b
      region: lab
      machineType: @TYPE_B@
      image: @CLUSTER@-image.qcow2
      count: @COUNT_B@
  ssh:
    user: @LOGIN@
    credentials: { file: @KEY@ }
