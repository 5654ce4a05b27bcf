package platforms

import (
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/tlsfiles/certtest"
)

var memberNames = []string{"m0", "m1", "m2"}

// deployed is a cluster of three containers.
type deployed struct {
	*sandbox
	deployment
	certificates string
	volumes      []string
	containers   []string
}

// deploy starts a cluster as the tool would.
func (s *sandbox) deploy(d deployment, image string) *deployed {
	c := &deployed{sandbox: s, deployment: d, volumes: make([]string, len(memberNames)), containers: make([]string, len(memberNames))}
	if d.pki != "" {
		ca := certtest.New(s.t, "ca")
		ca.Issue("member", certtest.Hosts(append([]string{"127.0.0.1"}, memberNames...)...))
		s.Expect(os.Chmod(ca.Path("member.key"), 0o600)).To(Succeed())
		c.certificates = ca.Dir
	}
	for i := range memberNames {
		if c.volumes[i] = s.volume(); d.mode != 0 {
			c.volumes[i] = s.hostPath(d.group, d.mode)
		}
		if d.grows && i > 0 {
			c.join(i, image)
		} else {
			c.startMember(i, image)
		}
	}
	for i := range memberNames {
		c.awaitReady(i)
	}
	return c
}

func (c *deployed) peerURL(i int) string {
	if c.pki != "" {
		return "https://" + memberNames[i] + ":2380"
	}
	return "http://" + memberNames[i] + ":2380"
}

// startMember always passes the same settings to a member.
func (c *deployed) startMember(i int, image string) {
	var cluster []string
	for j, name := range memberNames {
		if !c.grows || j <= i {
			cluster = append(cluster, name+"="+c.peerURL(j))
		}
	}
	state := "new"
	if c.grows && i > 0 {
		state = "existing"
	}
	expand := strings.NewReplacer("{name}", memberNames[i], "{cluster}", strings.Join(cluster, ","), "{state}", state, "{pki}", c.pki).Replace
	options := append(strings.Fields(expand(c.options)), "--network-alias", memberNames[i])
	if c.mount != "" {
		options = append(options, "--volume", c.volumes[i]+":"+c.mount)
	}
	if c.pki != "" {
		options = append(options, "--volume", c.certificates+":"+c.pki+":ro")
	}
	c.containers[i] = c.start(slices.Concat(options, []string{image}, strings.Fields(expand(c.command)))...)
}

func (c *deployed) join(i int, image string) {
	c.awaitReady(i - 1)
	added := c.etcdctl(0, "member", "add", memberNames[i], "--learner", "--peer-urls", c.peerURL(i))
	id := regexp.MustCompile(`Member +([0-9a-f]+) added`).FindStringSubmatch(added)
	c.Expect(id).NotTo(BeNil(), added)
	c.startMember(i, image)
	c.etcdctl(0, "member", "promote", id[1])
}

// changeImage replaces the containers one at a time.
func (c *deployed) changeImage(image string) {
	for i := range memberNames {
		c.stop(c.containers[i])
		c.startMember(i, image)
		c.awaitReady(i)
	}
}

// etcdctl repeats a command on a member until it succeeds.
func (c *deployed) etcdctl(i int, args ...string) string {
	command := []string{"etcdctl"}
	if c.pki != "" {
		command = append(command, "--endpoints=https://127.0.0.1:2379",
			"--cacert="+c.pki+"/ca.crt", "--cert="+c.pki+"/member.crt", "--key="+c.pki+"/member.key")
	}
	return c.execUntilSuccess(c.containers[i], append(command, args...)...)
}

// awaitReady waits until a member serves reads and passes the tool's probes.
func (c *deployed) awaitReady(i int) {
	c.etcdctl(i, "get", "ready")
	for _, command := range c.execProbes {
		c.execUntilSuccess(c.containers[i], strings.Fields(command)...)
	}
	address := c.do("inspect", "--format", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", c.containers[i])
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for _, path := range c.probes {
		c.Eventually(func() (int, error) {
			response, err := client.Get("http://" + address + ":2381" + path)
			if err != nil {
				return 0, err
			}
			return response.StatusCode, response.Body.Close()
		}, containerTimeout, containerPolling).Should(Equal(http.StatusOK), path)
	}
}

// expectValue checks that every member has the key.
func (c *deployed) expectValue(key, value string) {
	for i := range memberNames {
		// Docker may deliver a warning on standard error before or after the output.
		c.Expect(strings.Split(c.etcdctl(i, "get", key), "\n")).To(ContainElements(key, value))
	}
}
