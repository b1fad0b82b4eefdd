{{- $name := .Release.Name }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}-data
  # With this label, each upgrade changes the claim and replaces the pod.
  labels: { app: {{ $name }}, revision: "{{ .Release.Revision }}" }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 2Gi } } }
---
apiVersion: v1
kind: Service
metadata: { name: {{ $name }}, labels: { app: {{ $name }} } }
spec:
  selector: { app: {{ $name }} }
  ports: [{ port: {{ .Values.port }} }]
  publishNotReadyAddresses: {{ .Values.publishNotReadyAddresses }}
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: {{ $name }}, labels: { app: {{ $name }} } }
spec:
  strategy: { type: Recreate }
  selector: { matchLabels: { app: {{ $name }} } }
  template:
    metadata: { labels: { app: {{ $name }}, revision: "{{ .Release.Revision }}" } }
    spec:
      securityContext: { runAsUser: {{ .Values.user }}, runAsGroup: {{ .Values.user }} }
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{ matchExpressions: [{{ toJson .Values.nodes }}] }]
      volumes:
        - { name: data, persistentVolumeClaim: { claimName: {{ $name }}-data } }
        - { name: scripts, configMap: { name: scripts } }
      containers:
        - name: main
          image: docker.io/lab/volumes:1
          command: [python3, /scripts/start.py, "{{ .Values.files }}", "{{ .Values.megabytes }}", {{ .Values.required }}]
          args: [sh, -ec, {{ toJson .Values.command }}]
          env:
            - { name: NODE, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: WITNESS, valueFrom: { configMapKeyRef: { name: scripts, key: witness } } }
            - { name: FIRST_START, valueFrom: { configMapKeyRef: { name: first-start, key: {{ $name }}, optional: true } } }
            {{- range $key, $value := .Values.env }}
            - { name: {{ $key }}, value: {{ quote $value }} }
            {{- end }}
          readinessProbe:
            {{- toYaml .Values.probe | nindent 12 }}
            periodSeconds: 1
            timeoutSeconds: 3
          volumeMounts: [{ name: data, mountPath: /data }, { name: scripts, mountPath: /scripts }]
