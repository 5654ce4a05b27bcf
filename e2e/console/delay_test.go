package console_test

import (
	"net"
	"strings"
	"testing"
	"time"
)

// delayed returns the URL of a TCP proxy to url that adds roundTrip of latency.
func delayed(t *testing.T, url string, roundTrip time.Duration) string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))(t)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
			if err != nil {
				near.Close()
				continue
			}
			go copyDelayed(far, near, roundTrip/2)
			go copyDelayed(near, far, roundTrip/2)
		}
	}()
	return "http://" + l.Addr().String()
}

// copyDelayed keeps reading while data waits, so that the delay does not limit the bandwidth.
func copyDelayed(to, from net.Conn, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	queue := make(chan chunk, 256)
	defer close(queue)
	go func() {
		defer to.Close()
		for c := range queue {
			time.Sleep(time.Until(c.due))
			_, _ = to.Write(c.data) // the opposite direction notices a closed connection
		}
	}()
	for {
		data := make([]byte, 32<<10)
		n, err := from.Read(data)
		if err != nil {
			return
		}
		queue <- chunk{data[:n], time.Now().Add(delay)}
	}
}
