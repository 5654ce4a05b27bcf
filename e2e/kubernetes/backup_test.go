//go:build linux

package kubernetes_test

import (
	"context"
	"encoding/json"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/client"
)

const backupURL = "pvc://backups/prod"

var _ = Describe("Backups", Label("backup"), func() {
	It("restores a point in time after an uninstall, with TLS, authentication and encryption", func(ctx SpecContext) {
		r := newRelease(ctx)
		r.secure(ctx)
		r.applySecret(ctx, "age", "--from-file=backup.key=../../src/backup/command/testdata/format1.key")
		const encryption = "--set=backup.encryption.existingSecret=age"
		backupValues := r.backupValues(ctx)
		r.install(ctx, secureValues, encryption, backupValues, "--set=persistence.whenDeleted=Delete")
		r.awaitMembers(ctx, 3)
		l := r.startLoad(ctx)
		Expect(l.AwaitWrites(ctx, 100)).To(Succeed())
		expectAvailable(ctx, l)
		r.awaitBackup(ctx)

		at := time.Now()
		must(r.client().Delete(ctx, "", client.WithPrefix()))
		must(r.client().Put(ctx, "late", "write"))
		last := r.awaitBackup(ctx)
		r.uninstall(ctx)
		Eventually(ctx, r.ns.Kubectl).WithArguments("get", "pods,persistentvolumeclaims", "--output=name").Should(Equal("persistentvolumeclaim/backups\n"))

		r.install(ctx, secureValues, encryption, "--set=restore.from="+backupURL, "--set=restore.at="+at.UTC().Format(time.RFC3339Nano))
		restored := r.awaitMembers(ctx, 3)
		r.expectReplicated(ctx, l, 3)
		late := must(r.client().Get(ctx, "late"))
		Expect(late.Kvs).To(BeEmpty())
		Expect(late.Header.Revision).To(BeNumerically(">", last), "clients with caches would see the revision decrease")

		By("removing the restore values and resuming backups")
		l = r.startLoad(ctx)
		r.upgrade(ctx, "--set=restore.from=,restore.at=", backupValues)
		expectSameMembers(restored, r.awaitMembers(ctx, 3))
		expectAvailable(ctx, l)
		r.awaitBackup(ctx)
	}, SpecTimeout(specTimeout))

	It("restores the newest state by one value, but never over existing data", func(ctx SpecContext) {
		r := newRelease(ctx)
		r.install(ctx, r.backupValues(ctx))
		r.awaitMembers(ctx, 3)
		l := r.startLoad(ctx)
		expectAvailable(ctx, l)
		r.awaitBackup(ctx)
		r.uninstall(ctx)

		r.name = "quoin-restored"
		r.install(ctx, "--set=restore.from="+backupURL)
		restored := r.awaitMembers(ctx, 3)
		r.expectReplicated(ctx, l, 3)

		l = r.startLoad(ctx)
		r.deleteVolume(ctx, 0)
		expectSameMembers(restored, r.awaitMembers(ctx, 3))
		expectAvailable(ctx, l)
		r.expectReplicated(ctx, l, 3)
	}, SpecTimeout(specTimeout))

	It("serves no empty store if there is no backup to restore", func(ctx SpecContext) {
		r := newRelease(ctx)
		r.backupValues(ctx)
		r.install(ctx, "--set=restore.from="+backupURL, "--wait=hookOnly")
		Eventually(ctx, r.ns.Kubectl).WithArguments("logs", r.podName(0)).Should(ContainSubstring("found no full copy"))
		Consistently(ctx, r.pods).WithTimeout(20 * time.Second).Should(HaveEach(HaveField("Ready", false)))
	}, SpecTimeout(specTimeout))
})

// backupValues creates a claim that all nodes can mount, and returns the values that back up to it.
func (r *release) backupValues(ctx context.Context) string {
	GinkgoHelper()
	r.apply(ctx, `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: backups}
spec: {storageClassName: shared, accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}`)
	return "--set=backup.to=" + backupURL + ",backup.every=1s"
}

// awaitBackup waits until the current revision can be restored, and returns it.
func (r *release) awaitBackup(ctx context.Context) int64 {
	GinkgoHelper()
	revision := must(r.client().Get(ctx, "any")).Header.Revision
	type fullCopy struct {
		LastRevision int64 `json:"lastRevision"`
	}
	Eventually(ctx, func() (copies []fullCopy, err error) {
		out, err := r.ns.Kubectl(ctx, "exec", "deployment/"+r.name+"-backup", "--", "quoin-backup", "list", "--write-out=json")
		if err == nil {
			err = json.Unmarshal([]byte(out), &copies)
		}
		return copies, err
	}).Should(ContainElement(fullCopy{revision}))
	return revision
}
