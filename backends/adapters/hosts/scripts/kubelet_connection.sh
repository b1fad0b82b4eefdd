# Disconnects the kubelet from the API server, so that it starts only static pods, or connects it again.
# Q_CONNECTED: yes or no. The real address stays in the kubeconfig, in a comment that begins with Q_MARKER.
check_prepared
closed="https://127.0.0.1:1 $Q_MARKER"
edit="s|$closed||"
[ "$Q_CONNECTED" = yes ] || edit="$edit; s|^ *server: |&$closed|"
sed -i "$edit" /etc/kubernetes/kubelet.conf
sync /etc/kubernetes/kubelet.conf /etc/kubernetes
systemctl restart kubelet
