# The changes to the application for the time of a migration, in both clusters. See ../migration.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../app, service.yaml]
configMapGenerator:
  - { name: start-postgres, files: [start-postgres] }
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: { name: postgres }
      spec:
        template:
          spec:
            containers:
              - name: postgres
                command: [sh, /migration/start-postgres]
                env:
                  - { name: PEER, valueFrom: { configMapKeyRef: { name: migration, key: peer } } }
                  - { name: PGPASSWORD, valueFrom: { secretKeyRef: { name: postgres, key: password } } }
                volumeMounts: [{ name: migration, mountPath: /migration }]
            volumes: [{ name: migration, configMap: { name: start-postgres } }]
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: web }
      spec:
        template:
          spec:
            containers:
              - name: web
                env:
                  - { name: PEER, valueFrom: { configMapKeyRef: { name: migration, key: peer } } }
                  - { name: PGHOST, value: "postgres-migration,$(PEER)" }
                  - { name: PGPORT, value: "30432" }
