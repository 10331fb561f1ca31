# `kubeadm init --config kubeadm-config.yaml`: kubeadm's own etcd pod with kvorum's image. kubeadm appends
# the image's name, etcd, to the repository, and reads the tag as a version of etcd (docs/kubernetes.md).
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
etcd:
  local:
    imageRepository: registry.example.com
    imageTag: 3.7.1-0
    dataDir: /var/lib/etcd
