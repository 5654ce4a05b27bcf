package embed

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
)

// Fault 111.
func TestLockWaitersWithChunkedBodiesBlockNobody(t *testing.T) {
	w, cfg := NewWithT(t), settings(t)
	cfg.Limits.MemoryBudgetBytes = 1 << 30
	address, c := startServing(t, cfg).ClientAddrs()[0].String(), speaking(t, 1, nil)
	c.Timeout = time.Minute
	post := func(path, body string) (result struct{ Key, Count string }) {
		response, err := c.Post("http://"+address+"/v3/"+path, "application/json", io.MultiReader(strings.NewReader(body))) // hides the length
		if err == nil {
			defer response.Body.Close()
			_ = json.NewDecoder(response.Body).Decode(&result) // a failure leaves it empty
		}
		return result
	}
	const clients = 21
	held := make(chan string, clients)
	for lease := 1; lease <= clients; lease++ {
		post("lease/grant", fmt.Sprintf(`{"ID":%d,"TTL":600}`, lease))
		go func() { held <- post("lock/lock", fmt.Sprintf(`{"name":"YQ==","lease":%d}`, lease)).Key }()
	}
	w.Eventually(post, "60s").WithArguments("kv/range", `{"key":"YQ==","range_end":"Yg=="}`).Should(HaveField("Count", fmt.Sprint(clients)))
	w.Expect(ask(c, http.MethodPost, "http://"+address+"/v3/kv/put", largeJSONPut)).To(HavePrefix("200 "))
	for range clients {
		key := <-held
		w.Expect(key).NotTo(BeEmpty())
		post("lock/unlock", fmt.Sprintf(`{"key":%q}`, key))
	}
}

// Fault 123: python3-etcd3gw decodes each chunk as one message.
func TestWatchMessageIsOneChunk(t *testing.T) {
	w, address := NewWithT(t), startServing(t, settings(t)).ClientAddrs()[0]
	w.Expect(pb.NewKVClient(connect(t, address.String())).Put(t.Context(), largePut)).NotTo(BeNil())
	conn, body := dial(t, address), `{"create_request":{"key":"eA==","start_revision":1}}`
	w.Expect(conn.SetDeadline(time.Now().Add(time.Minute))).To(Succeed())
	w.Expect(fmt.Fprintf(conn, "POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(body), body)).NotTo(BeZero())
	in := bufio.NewReader(conn)
	w.Expect(http.ReadResponse(in, nil)).To(HaveField("StatusCode", http.StatusOK))
	for size := 0; size < len(largePut.Value); {
		w.Expect(fmt.Fscanf(in, "%x\n", &size)).To(Equal(1))
		chunk := make([]byte, size+len("\r\n"))
		w.Expect(io.ReadFull(in, chunk)).NotTo(BeZero())
		w.Expect(json.Valid(chunk)).To(BeTrue(), "a chunk of %d bytes", size)
		w.Expect(chunk[size-1]).To(BeEquivalentTo('\n'), "the delimiter must not become a chunk")
	}
}

// The third upload waits for memory, while the others take longer than a stalled one may.
func TestSteadyUploadsAreNotReset(t *testing.T) {
	if testing.Short() {
		t.Skip("slow; with -short, package budget tests which calls count as stalled")
	}
	t.Parallel()
	w, cfg := NewWithT(t), settings(t)
	cfg.Limits.MemoryBudgetBytes = 128 << 20
	address, results := startServing(t, cfg).ClientAddrs()[0], make(chan string, 3)
	start := time.Now()
	for range cap(results) {
		conn := dial(t, address)
		go func() {
			fmt.Fprintf(conn, "POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", len(largeJSONPut))
			const bytesPerSecond = 120_000
			for at := 0; at < len(largeJSONPut); at += bytesPerSecond {
				time.Sleep(time.Until(start.Add(time.Duration(at/bytesPerSecond) * time.Second)))
				fmt.Fprint(conn, largeJSONPut[at:min(at+bytesPerSecond, len(largeJSONPut))])
			}
			status, _ := bufio.NewReader(conn).ReadString('\n')
			results <- status
		}()
	}
	for range cap(results) {
		w.Expect(<-results).To(HavePrefix("HTTP/1.1 200"))
	}
}
