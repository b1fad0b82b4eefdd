apiVersion: v2
name: single-pod
description: A Deployment with one pod, its PersistentVolumeClaim, and a Service.
version: 1.0.0
