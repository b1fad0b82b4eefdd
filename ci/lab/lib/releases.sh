# shellcheck shell=bash disable=SC2034
# The releases of Kubernetes that the lab knows, and the versions of what belongs to them. Sourced.

# exact_release VERSION: 1.36 stands for the patch release that is known here, 1.36.3 for itself.
exact_release() {
  case $1 in
    1.34) echo 1.34.3 ;;
    1.35) echo 1.35.12 ;;
    1.36) echo 1.36.8 ;;
    1.37) echo 1.37.3 ;;
    1.3[4-7].*[!0-9]* | *.) ;;
    1.3[4-7].*) echo "$1" ;;
  esac | grep . || { echo "there is no Kubernetes $1 in the lab: take one from 1.34 to 1.37" >&2; return 1; }
}

# minor_after RELEASE: the minor release that it can be upgraded to.
minor_after() { awk -F . '{ print $1 "." $2 + 1 }' <<<"$1"; }

# choose_versions RELEASE: sets the versions that belong to it.
choose_versions() {
  # As `kubeadm config images list` of the release has them.
  case $1 in
    1.34.*) ETCD=3.6.5 COREDNS=1.12.1 ;;
    1.35.*) ETCD=3.6.6 COREDNS=1.13.1 ;;
    1.36.*) ETCD=3.6.8 COREDNS=1.14.2 ;;
    1.37.*) ETCD=3.7.0 COREDNS=1.14.6 ;;
  esac
  # Its project tests this series with 1.35 to 1.37. An upgrade of Kubernetes leaves it as it is.
  CONTAINERD=2.3.5
  CRICTL=1.36.0 CNI_PLUGINS=1.9.1 FLANNEL=0.28.9
  # They count the changes of pause.c and web.c.
  PAUSE=2 WEB_SERVER=3
  # The last version of the CNI plugins that has the one called `flannel`.
  CNI_FLANNEL=0.9.1
  CILIUM=1.20.5 HELM=3.22.2
  CNPG=1.30.0 ROOK=1.20.6 LONGHORN=1.11.3 TRAEFIK=3.7.1 GATEWAY_API=1.5.1
  # Those of Quorate's built-in add-ons, and the Helm that installs charts.
  KUBE_ROUTER=2.10.0 LOCAL_PATH=0.0.37 METRICS_SERVER=0.9.0 BUSYBOX=docker.io/library/busybox:1.37.0 HELM_4=4.2.0
  # The release that needs the least building: machines keep their distribution's containerd and have no crictl, and
  # conda-forge has Kubernetes and these plugins.
  [[ $1 != 1.34.* ]] || CONTAINERD='' CRICTL='' CNI_PLUGINS=1.3.0
}
