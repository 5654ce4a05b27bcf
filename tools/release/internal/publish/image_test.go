package publish

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/tools/release/image"
)

func TestEtcdTagFollowsTheNewestRelease(t *testing.T) {
	tags := []string{image.EtcdTag, image.DropIn.Tag("0.9.1"), image.DropIn.Tag("0.10.0"), image.DropIn.Tag("0.11.0-rc.1"), "v3.99.0-quoin.2.0.0"}
	for version, newer := range map[string]string{"0.9.2": "0.10.0", "0.10.0": "", "0.10.1": ""} {
		NewWithT(t).Expect(newerRelease(tags, version)).To(Equal(newer), version)
	}
}
