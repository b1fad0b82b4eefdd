apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop }
spec:
  providers:
    - { name: lab, type: libvirt, endpoint: "lxc:///", networkCidr: 10.61.0.0/24 }
    - { name: own, type: static }
  nodePools:
    - name: lab
      provider: lab
      region: lab
      machineType: 1x512MiB             # processors x memory
      image: /var/lib/machines/debian   # folder with a root file system; for qemu:///system a cloud image
      count: 2
    - name: rack
      provider: own
      hosts: [{ address: 192.0.2.17, sshUser: admin }]
  ssh:
    credentials: { file: ~/.ssh/id_ed25519 }
