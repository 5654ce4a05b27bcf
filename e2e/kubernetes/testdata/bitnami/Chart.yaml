apiVersion: v2
name: etcd
description: A stand-in with the names, labels, user, paths and authentication of Bitnami's etcd chart 12, but without its image and scripts
version: 12.0.0
