{
  "apiVersion": "kubeadm.k8s.io/v1beta4",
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
    "kubeletExtraArgs": [
      {
        "name": "node-ip",
        "value": "10.88.0.1"
      },
      {
        "name": "node-labels",
        "value": "quorate.dev/pool=cp,topology.kubernetes.io/region=fsn1"
      }
    ]
  },
  "timeouts": {
    "controlPlaneComponentHealthCheck": "4m0s",
    "discovery": "5m0s",
    "etcdAPICall": "5m0s",
    "kubeletHealthCheck": "4m0s",
    "kubernetesAPICall": "2m0s",
    "tlsBootstrap": "5m0s"
  }
}
---
{
  "apiVersion": "kubeadm.k8s.io/v1beta4",
  "kind": "ClusterConfiguration",
  "kubernetesVersion": "v1.35.0",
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
    "extraArgs": [
      {
        "name": "shutdown-delay-duration",
        "value": "5s"
      },
      {
        "name": "shutdown-watch-termination-grace-period",
        "value": "15s"
      },
      {
        "name": "profiling",
        "value": "false"
      },
      {
        "name": "service-account-extend-token-expiration",
        "value": "false"
      },
      {
        "name": "audit-policy-file",
        "value": "/etc/kubernetes/quorate/audit-policy-36dab1312b16a383.yaml"
      },
      {
        "name": "audit-log-path",
        "value": "/var/log/kubernetes/audit/audit.log"
      },
      {
        "name": "audit-log-maxage",
        "value": "30"
      },
      {
        "name": "audit-log-maxbackup",
        "value": "10"
      },
      {
        "name": "audit-log-maxsize",
        "value": "100"
      }
    ],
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
    ]
  },
  "controllerManager": {
    "extraArgs": [
      {
        "name": "allocate-node-cidrs",
        "value": "false"
      },
      {
        "name": "profiling",
        "value": "false"
      }
    ]
  },
  "scheduler": {
    "extraArgs": [
      {
        "name": "profiling",
        "value": "false"
      }
    ]
  },
  "etcd": {
    "local": {
      "extraArgs": [
        {
          "name": "heartbeat-interval",
          "value": "150"
        },
        {
          "name": "election-timeout",
          "value": "1500"
        },
        {
          "name": "listen-metrics-urls",
          "value": "http://127.0.0.1:2381"
        }
      ]
    }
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
  "apiVersion": "kubeadm.k8s.io/v1beta4",
  "kind": "JoinConfiguration",
  "discovery": {
    "bootstrapToken": {
      "token": "abcdef.0123456789abcdef",
      "apiServerEndpoint": "127.0.0.1:7443",
      "caCertHashes": [
        "sha256:0000000000000000000000000000000000000000000000000000000000000007"
      ]
    }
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
    "kubeletExtraArgs": [
      {
        "name": "node-ip",
        "value": "10.88.0.2"
      },
      {
        "name": "node-labels",
        "value": "quorate.dev/pool=cp,topology.kubernetes.io/region=fsn1"
      },
      {
        "name": "register-with-taints",
        "value": "node-role.kubernetes.io/control-plane=:NoSchedule"
      }
    ]
  },
  "controlPlane": {
    "localAPIEndpoint": {
      "advertiseAddress": "10.88.0.2",
      "bindPort": 6443
    },
    "certificateKey": "0000000000000000000000000000000000000000000000000000000000000008"
  },
  "timeouts": {
    "controlPlaneComponentHealthCheck": "4m0s",
    "discovery": "5m0s",
    "etcdAPICall": "5m0s",
    "kubeletHealthCheck": "4m0s",
    "kubernetesAPICall": "2m0s",
    "tlsBootstrap": "5m0s"
  }
}
---
{
  "apiVersion": "kubeadm.k8s.io/v1beta4",
  "kind": "JoinConfiguration",
  "discovery": {
    "bootstrapToken": {
      "token": "abcdef.0123456789abcdef",
      "apiServerEndpoint": "127.0.0.1:7443",
      "caCertHashes": [
        "sha256:0000000000000000000000000000000000000000000000000000000000000007"
      ]
    }
  },
  "nodeRegistration": {
    "name": "shop-w-1",
    "criSocket": "unix:///run/containerd/containerd.sock",
    "taints": [],
    "kubeletExtraArgs": [
      {
        "name": "node-ip",
        "value": "10.88.0.3"
      },
      {
        "name": "node-labels",
        "value": "quorate.dev/pool=cp,topology.kubernetes.io/region=fsn1"
      }
    ]
  },
  "timeouts": {
    "controlPlaneComponentHealthCheck": "4m0s",
    "discovery": "5m0s",
    "etcdAPICall": "5m0s",
    "kubeletHealthCheck": "4m0s",
    "kubernetesAPICall": "2m0s",
    "tlsBootstrap": "5m0s"
  }
}
