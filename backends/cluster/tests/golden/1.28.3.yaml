{
  "apiVersion": "kubeadm.k8s.io/v1beta3",
  "kind": "InitConfiguration",
  "bootstrapTokens": [
    {
      "ttl": "5m0s"
    }
  ],
  "localAPIEndpoint": {
    "advertiseAddress": "10.88.0.1",
    "bindPort": 6443
  },
  "nodeRegistration": {
    "name": "shop-cp-1",
    "criSocket": "unix:///run/containerd/containerd.sock",
    "taints": [
      {
        "key": "node-role.kubernetes.io/control-plane",
        "effect": "NoSchedule"
      }
    ],
    "kubeletExtraArgs": {
      "node-ip": "10.88.0.1",
      "node-labels": "quorate.dev/pool=cp,topology.kubernetes.io/region=fsn1"
    }
  }
}
---
{
  "apiVersion": "kubeadm.k8s.io/v1beta3",
  "kind": "ClusterConfiguration",
  "kubernetesVersion": "v1.28.3",
  "clusterName": "shop",
  "controlPlaneEndpoint": "api.shop.internal:6443",
  "networking": {
    "podSubnet": "10.244.0.0/16",
    "serviceSubnet": "10.96.0.0/12"
  },
  "apiServer": {
    "certSANs": [
      "127.0.0.1",
      "203.0.113.9",
      "api.shop.internal"
    ],
    "extraArgs": {
      "shutdown-delay-duration": "5s",
      "shutdown-watch-termination-grace-period": "15s",
      "profiling": "false",
      "service-account-extend-token-expiration": "false",
      "audit-policy-file": "/etc/kubernetes/quorate/audit-policy-36dab1312b16a383.yaml",
      "audit-log-path": "/var/log/kubernetes/audit/audit.log",
      "audit-log-maxage": "30",
      "audit-log-maxbackup": "10",
      "audit-log-maxsize": "100"
    },
    "extraVolumes": [
      {
        "name": "quorate-files",
        "hostPath": "/etc/kubernetes/quorate",
        "mountPath": "/etc/kubernetes/quorate",
        "readOnly": true,
        "pathType": "DirectoryOrCreate"
      },
      {
        "name": "quorate-audit",
        "hostPath": "/var/log/kubernetes/audit",
        "mountPath": "/var/log/kubernetes/audit",
        "pathType": "DirectoryOrCreate"
      }
    ],
    "timeoutForControlPlane": "4m0s"
  },
  "controllerManager": {
    "extraArgs": {
      "allocate-node-cidrs": "false",
      "profiling": "false"
    }
  },
  "scheduler": {
    "extraArgs": {
      "profiling": "false"
    }
  },
  "etcd": {
    "local": {
      "extraArgs": {
        "heartbeat-interval": "150",
        "election-timeout": "1500",
        "listen-metrics-urls": "http://127.0.0.1:2381"
      }
    }
  },
  "featureGates": {
    "EtcdLearnerMode": true
  }
}
---
{
  "apiVersion": "kubelet.config.k8s.io/v1beta1",
  "kind": "KubeletConfiguration",
  "cgroupDriver": "cgroupfs",
  "evictionHard": {
    "memory.available": "0%"
  }
}
---
{
  "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
  "kind": "KubeProxyConfiguration",
  "conntrack": {
    "maxPerCore": 0
  }
}
---
{
  "apiVersion": "kubeadm.k8s.io/v1beta3",
  "kind": "JoinConfiguration",
  "discovery": {
    "bootstrapToken": {
      "token": "abcdef.0123456789abcdef",
      "apiServerEndpoint": "127.0.0.1:7443",
      "caCertHashes": [
        "sha256:0000000000000000000000000000000000000000000000000000000000000007"
      ]
    },
    "timeout": "5m0s"
  },
  "nodeRegistration": {
    "name": "shop-cp-2",
    "criSocket": "unix:///run/containerd/containerd.sock",
    "taints": [
      {
        "key": "node-role.kubernetes.io/control-plane",
        "effect": "NoSchedule"
      }
    ],
    "kubeletExtraArgs": {
      "node-ip": "10.88.0.2",
      "node-labels": "quorate.dev/pool=cp,topology.kubernetes.io/region=fsn1",
      "register-with-taints": "node-role.kubernetes.io/control-plane=:NoSchedule"
    }
  },
  "controlPlane": {
    "localAPIEndpoint": {
      "advertiseAddress": "10.88.0.2",
      "bindPort": 6443
    },
    "certificateKey": "0000000000000000000000000000000000000000000000000000000000000008"
  }
}
---
{
  "apiVersion": "kubeadm.k8s.io/v1beta3",
  "kind": "JoinConfiguration",
  "discovery": {
    "bootstrapToken": {
      "token": "abcdef.0123456789abcdef",
      "apiServerEndpoint": "127.0.0.1:7443",
      "caCertHashes": [
        "sha256:0000000000000000000000000000000000000000000000000000000000000007"
      ]
    },
    "timeout": "5m0s"
  },
  "nodeRegistration": {
    "name": "shop-w-1",
    "criSocket": "unix:///run/containerd/containerd.sock",
    "taints": [],
    "kubeletExtraArgs": {
      "node-ip": "10.88.0.3",
      "node-labels": "quorate.dev/pool=cp,topology.kubernetes.io/region=fsn1"
    }
  }
}
