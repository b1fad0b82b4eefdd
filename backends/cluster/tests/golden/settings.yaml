{
  "apiVersion": "kubeadm.k8s.io/v1beta4",
  "kind": "InitConfiguration",
  "localAPIEndpoint": {
    "advertiseAddress": "@ADDRESS@",
    "bindPort": 6443
  }
}
---
{
  "apiVersion": "kubeadm.k8s.io/v1beta4",
  "kind": "ClusterConfiguration",
  "kubernetesVersion": "@VERSION@",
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
        "name": "service-account-extend-token-expiration",
        "value": "false"
      },
      {
        "name": "audit-policy-file",
        "value": "/etc/kubernetes/quorate/audit-policy-3cffc4f898684e79.yaml"
      },
      {
        "name": "audit-log-path",
        "value": "/var/log/kubernetes/audit/audit.log"
      },
      {
        "name": "audit-log-maxage",
        "value": "7"
      },
      {
        "name": "audit-log-maxbackup",
        "value": "10"
      },
      {
        "name": "audit-log-maxsize",
        "value": "100"
      },
      {
        "name": "encryption-provider-config",
        "value": "/etc/kubernetes/quorate/encryption.yaml"
      },
      {
        "name": "encryption-provider-config-automatic-reload",
        "value": "true"
      },
      {
        "name": "oidc-issuer-url",
        "value": "https://login.example.com"
      },
      {
        "name": "oidc-client-id",
        "value": "shop"
      },
      {
        "name": "oidc-groups-claim",
        "value": "groups"
      },
      {
        "name": "oidc-ca-file",
        "value": "/etc/kubernetes/quorate/oidc-ca-934f4e0f71e3cc24.crt"
      },
      {
        "name": "admission-control-config-file",
        "value": "/etc/kubernetes/quorate/admission-22438aee01270011.yaml"
      },
      {
        "name": "profiling",
        "value": "true"
      },
      {
        "name": "oidc-required-claim",
        "value": "team=a"
      },
      {
        "name": "oidc-required-claim",
        "value": "team=b"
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
      },
      {
        "name": "tls",
        "hostPath": "/etc/tls",
        "mountPath": "/tls",
        "readOnly": true,
        "pathType": "Directory"
      }
    ]
  },
  "controllerManager": {
    "extraArgs": [
      {
        "name": "cluster-signing-cert-file",
        "value": "@SIGNER@"
      },
      {
        "name": "allocate-node-cidrs",
        "value": "false"
      },
      {
        "name": "profiling",
        "value": "false"
      },
      {
        "name": "terminated-pod-gc-threshold",
        "value": "100"
      }
    ]
  },
  "scheduler": {
    "extraArgs": [
      {
        "name": "profiling",
        "value": "false"
      },
      {
        "name": "v",
        "value": "2"
      }
    ]
  },
  "etcd": {
    "local": {
      "extraArgs": [
        {
          "name": "heartbeat-interval",
          "value": "@HEARTBEAT@"
        },
        {
          "name": "election-timeout",
          "value": "@ELECTION@"
        },
        {
          "name": "listen-metrics-urls",
          "value": "http://127.0.0.1:2381"
        }
      ]
    }
  }
}
--- # audit-policy-3cffc4f898684e79.yaml
{
  "apiVersion": "audit.k8s.io/v1",
  "kind": "Policy",
  "omitStages": [
    "RequestReceived"
  ],
  "rules": [
    {
      "level": "None",
      "users": [
        "backup"
      ]
    },
    {
      "level": "None",
      "nonResourceURLs": [
        "/healthz*",
        "/livez*",
        "/readyz*",
        "/version*",
        "/openapi/*",
        "/metrics"
      ]
    },
    {
      "level": "None",
      "resources": [
        {
          "group": "",
          "resources": [
            "events"
          ]
        },
        {
          "group": "events.k8s.io",
          "resources": [
            "events"
          ]
        },
        {
          "group": "coordination.k8s.io",
          "resources": [
            "leases"
          ]
        }
      ]
    },
    {
      "level": "None",
      "userGroups": [
        "system:nodes"
      ],
      "resources": [
        {
          "group": "",
          "resources": [
            "nodes/status",
            "pods/status"
          ]
        }
      ]
    },
    {
      "level": "None",
      "verbs": [
        "get",
        "list",
        "watch"
      ],
      "userGroups": [
        "system:nodes",
        "system:serviceaccounts:kube-system"
      ]
    },
    {
      "level": "None",
      "verbs": [
        "get",
        "list",
        "watch"
      ],
      "users": [
        "system:apiserver",
        "system:kube-controller-manager",
        "system:kube-scheduler"
      ]
    },
    {
      "level": "Metadata",
      "resources": [
        {
          "group": "",
          "resources": [
            "secrets",
            "serviceaccounts/token"
          ]
        },
        {
          "group": "authentication.k8s.io",
          "resources": [
            "tokenreviews"
          ]
        }
      ]
    },
    {
      "level": "Metadata",
      "resources": [
        {
          "group": "",
          "resources": [
            "pods/attach",
            "pods/exec",
            "pods/portforward",
            "pods/proxy",
            "services/proxy",
            "nodes/proxy"
          ]
        }
      ]
    },
    {
      "level": "None",
      "verbs": [
        "get",
        "list",
        "watch"
      ]
    },
    {
      "level": "Request"
    }
  ]
}
--- # oidc-ca-934f4e0f71e3cc24.crt
-----BEGIN CERTIFICATE-----
AA==
-----END CERTIFICATE-----
--- # admission-22438aee01270011.yaml
{
  "apiVersion": "apiserver.config.k8s.io/v1",
  "kind": "AdmissionConfiguration",
  "plugins": [
    {
      "name": "PodSecurity",
      "configuration": {
        "apiVersion": "pod-security.admission.config.k8s.io/v1",
        "kind": "PodSecurityConfiguration",
        "defaults": {
          "enforce": "baseline",
          "enforce-version": "latest",
          "audit": "restricted",
          "audit-version": "latest",
          "warn": "restricted",
          "warn-version": "latest"
        },
        "exemptions": {
          "namespaces": [
            "kube-system",
            "monitoring"
          ]
        }
      }
    }
  ]
}
