# The shop as it runs before the migration. The lane writes the file `password`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [objects.yaml]
configMapGenerator:
  - { name: shop, files: [shop.py, libpq.py, create-database] }
secretGenerator:
  - { name: postgres, files: [password], options: { disableNameSuffixHash: true } }
