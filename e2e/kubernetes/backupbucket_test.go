//go:build linux

package kubernetes_test

import (
	"context"
	"fmt"
	"path/filepath"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/kubernetes/internal/image"
	"quoin.dev/quoin/internal/build"
)

const (
	s3Version = "v1.8.0"
	s3Image   = "localhost/versitygw:" + s3Version
	// bucketURL is a bucket of the server that startBucket starts.
	bucketURL = "s3://backups/prod?region=us-east-1&endpoint=http://s3:7070"
)

// s3Manifest has the server, and the Secret "bucket" with its credentials. Each directory below /buckets is a bucket.
const s3Manifest = `
apiVersion: v1
kind: Secret
metadata: {name: bucket}
stringData: {AWS_ACCESS_KEY_ID: tester, AWS_SECRET_ACCESS_KEY: secret-key, AWS_EC2_METADATA_DISABLED: "true"}
---
apiVersion: v1
kind: Service
metadata: {name: s3}
spec: {selector: {app: s3}, ports: [{port: 7070}]}
---
apiVersion: v1
kind: Pod
metadata: {name: s3, labels: {app: s3}}
spec:
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: s3
    image: ` + s3Image + `
    command: [/versitygw, --port=:7070, --quiet, posix, /buckets]
    env: [{name: ROOT_ACCESS_KEY, value: tester}, {name: ROOT_SECRET_KEY, value: secret-key}]
    readinessProbe: {tcpSocket: {port: 7070}, periodSeconds: 1}
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    volumeMounts: [{name: root, mountPath: /buckets}, {name: bucket, mountPath: /buckets/backups}]
  volumes: [{name: root, emptyDir: {}}, {name: bucket, emptyDir: {}}]
`

// startBucket starts an S3 server in the release's namespace.
func (r *release) startBucket(ctx context.Context) {
	GinkgoHelper()
	if !kube.HasImage(ctx, s3Image) {
		spec := must(build.Published(ctx, "github.com/versity/versitygw/cmd/versitygw", s3Version))
		spec.Flags = []string{"-gcflags=github.com/...=-N -l -dwarf=false", "-ldflags=-s -w"} // it builds faster without optimization
		importBinary(ctx, s3Image, "/versitygw", must(build.Static(ctx, spec)))
	}
	r.apply(ctx, s3Manifest)
	r.kubectl(ctx, "wait", "pod/s3", "--for=condition=Ready", "--timeout=3m")
}

// importBinary gives all nodes an image that has only one binary, at the given path.
func importBinary(ctx context.Context, name, path, binary string) {
	GinkgoHelper()
	archive := filepath.Join(GinkgoT().TempDir(), "image.tar")
	Expect(image.Write(archive, image.Image{Tags: []string{name}, Files: map[string]string{path: binary}})).To(Succeed())
	Expect(kube.Import(ctx, archive)).To(Succeed())
}

// backupOnceManifest takes the image, the endpoint and root's password.
const backupOnceManifest = `
apiVersion: v1
kind: Pod
metadata: {name: once}
spec:
  restartPolicy: OnFailure
  securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
  - name: once
    image: %q
    command: [quoin-backup, once, --to, "` + bucketURL + `", --endpoints, %q, --temp-dir, /work]
    env: [{name: ETCDCTL_USER, value: root}, {name: ETCDCTL_PASSWORD, value: %q}]
    envFrom: [{secretRef: {name: bucket}}]
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    volumeMounts: [{name: work, mountPath: /work}]
  volumes: [{name: work, emptyDir: {}}]
`

// backupOnce stores a full copy of the release in the bucket.
func (r *release) backupOnce(ctx context.Context) {
	GinkgoHelper()
	r.apply(ctx, fmt.Sprintf(backupOnceManifest, quoinImage, r.endpoint(0), r.password))
	r.kubectl(ctx, "wait", "pod/once", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=3m")
}
