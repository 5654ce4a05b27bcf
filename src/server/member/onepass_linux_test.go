package member

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
)

// bytesRead returns how much the process has read from files and sockets.
func bytesRead(t *testing.T) (n float64) {
	data, err := os.ReadFile("/proc/self/io")
	if err != nil {
		t.Skip("the kernel does not count reads")
	}
	_, err = fmt.Sscanf(string(data), "rchar: %f", &n)
	noError(t, err)
	return n
}

// The count is that of the whole process, so this test must not run in parallel with others.
func TestReceivedDatabaseIsReadOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rowBytes = 100_000
		rows := 5000 * os.Getpagesize() / rowBytes // below 4,096 pages, no freelist is stored, so opening the file reads it again
		m := startIdle(t, singleConfig(t))
		for i := range rows {
			m.put(t, fmt.Sprint(i), strings.Repeat("v", rowBytes))
		}
		before := bytesRead(t)
		noError(t, m.install(t, receiveOwnSnapshot(t, m)))
		NewWithT(t).Expect((bytesRead(t)-before)/float64(rows*rowBytes)).To(BeNumerically("~", 2.3, 0.4), "one pass to send it, and one to receive it")
	})
}
