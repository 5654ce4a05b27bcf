package member

import (
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
)

func TestStopCancelsDials(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := newTrio(t, nil)
		c.start(t, 0, 1, 2)
		c.isolate(0)
		client := c.members[0].forwarder.HTTP
		result := make(chan error, 1)
		go func() {
			_, err := client.Get(c.cfgs[1].Cluster.InitialAdvertisePeerURLs[0].String())
			result <- err
		}()
		synctest.Wait()
		NewWithT(t).Expect(result).NotTo(Receive())

		c.members[0].stopper.Stop() // Stop first tries to transfer leadership, and the dial may time out meanwhile
		synctest.Wait()
		NewWithT(t).Expect(result).To(Receive(HaveOccurred()))
	})
}
