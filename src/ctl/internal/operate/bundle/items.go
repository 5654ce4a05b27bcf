package bundle

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"quoin.dev/api/usagepb"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/printer"
)

const (
	// loadWindow is as far back as members remember.
	loadWindow = 15 * time.Minute
	loadRows   = 20
)

// safeVars are the parts of /debug/vars that are kept. The command line may have secrets, and so may the variables of a program
// that embeds a member.
var safeVars = []string{"raft.status", "memstats", "file_descriptor_limit"}

// item is one file about a member.
type item struct {
	name  string
	fetch func(context.Context) ([]byte, error)
}

// items lists the files of a member. The first needs neither gRPC nor a login, so it shows whether the member responds at all. The
// CPU profile is last, and does not include the collection.
func (c *collector) items(m admin.Member) []item {
	page := func(name, path string) item {
		return item{name, func(ctx context.Context) ([]byte, error) { return c.cluster.Page(ctx, m, path) }}
	}
	profile := func(name string, d time.Duration) item {
		return item{name + ".pprof", func(ctx context.Context) ([]byte, error) { return c.cluster.Profile(ctx, m, name, d) }}
	}
	items := []item{page("metrics.txt", "/metrics"), page("version.json", "/version")}
	if m.Status != nil {
		items = append(items, item{"status.json", func(context.Context) ([]byte, error) {
			return render("json", func(out printer.Printer) error {
				return out.Status([]printer.Status{{Endpoint: m.Endpoint, Response: m.Status}})
			}), nil
		}})
	}
	items = append(items,
		item{"settings.txt", func(ctx context.Context) ([]byte, error) { return c.settings(ctx, m) }},
		item{"vars.json", func(ctx context.Context) ([]byte, error) { return c.vars(ctx, m) }},
		item{"load.json", func(ctx context.Context) ([]byte, error) { return c.load(ctx, m) }},
		profile("goroutine", 0), profile("heap", 0), page("readyz.txt", "/readyz?verbose"))
	if c.options.KeyNames {
		items = append(items, item{"space.json", func(ctx context.Context) ([]byte, error) { return toJSON(c.cluster.Space(ctx, m)) }})
	}
	if c.options.CPUProfile > 0 {
		items = append(items, profile("cpu", c.options.CPUProfile))
	}
	return items
}

func (c *collector) settings(ctx context.Context, m admin.Member) ([]byte, error) {
	s, err := c.cluster.Settings(ctx, m)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	if s.Partial {
		b.WriteString("# Only the command line. The member did not report its environment or configuration file.\n")
	}
	for _, name := range slices.Sorted(maps.Keys(s.Flags)) {
		fmt.Fprintf(&b, "--%s=%s\n", name, s.Flags[name])
	}
	return b.Bytes(), nil
}

func (c *collector) vars(ctx context.Context, m admin.Member) ([]byte, error) {
	page, err := c.cluster.Page(ctx, m, "/debug/vars")
	if err != nil {
		return nil, err
	}
	var vars map[string]json.RawMessage
	if err := json.Unmarshal(page, &vars); err != nil {
		return nil, err
	}
	maps.DeleteFunc(vars, func(name string, _ json.RawMessage) bool { return !slices.Contains(safeVars, name) })
	return json.MarshalIndent(vars, "", "  ")
}

func (c *collector) load(ctx context.Context, m admin.Member) ([]byte, error) {
	top, err := c.cluster.Top(ctx, m, &usagepb.TopRequest{WindowSeconds: int64(loadWindow / time.Second), Limit: loadRows})
	if !c.options.KeyNames {
		top = withoutKeys(top)
	}
	return toJSON(top, err)
}

// withoutKeys returns the parts of a report that name no key. Key names can be confidential: some applications put tokens in them.
func withoutKeys(top *usagepb.TopResponse) *usagepb.TopResponse {
	if top == nil {
		return nil
	}
	safe := proto.CloneOf(&usagepb.TopResponse{
		Header: top.Header, WindowSeconds: top.WindowSeconds, Total: top.Total, Clients: top.Clients, Methods: top.Methods,
		Watchers: top.Watchers, Memory: top.Memory,
	})
	for _, w := range safe.Watchers {
		w.Key = nil
	}
	return safe
}

func toJSON[M proto.Message](message M, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return protojson.MarshalOptions{Multiline: true, UseProtoNames: true}.Marshal(message)
}
