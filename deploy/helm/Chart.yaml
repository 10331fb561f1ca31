apiVersion: v2
name: kvorum
description: An etcd-compatible key-value store
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.25.0-0"
keywords: [etcd, key-value, raft]
