// Package console serves the web page of `quoinctl console` on a loopback port.
//
// The browser loads a static shell. Its script posts each link and form to /view/NAME, with the session in a header, and gets back a
// stream of HTML fragments. A view can therefore show a page at once and keep filling it, and ends when the user leaves the page.
// All HTML comes from html/template, and no value is ever marked as safe. Views only read. A change is prepared by a preview and
// applied by a separate request; neither is routed without Options.Write.
package console

import (
	"cmp"
	"crypto/rand"
	"embed"
	"html/template"
	"net/http"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/monitor"
	"quoin.dev/ctl/internal/term"
)

//go:embed assets templates
var files embed.FS

// Options configure a Console.
type Options struct {
	// Host is the address that the console listens on, as the browser names it.
	Host    string
	Cluster client.Config
	// Timeout bounds each request to the cluster.
	Timeout time.Duration
	Write   bool
	// Separator ends the name of a folder in a key.
	Separator string
	// Shell writes the commands that pages suggest.
	Shell term.Shell
}

// maxResponseBytes bounds one response of the cluster.
const maxResponseBytes = 64 << 20

// A Console is an http.Handler.
type Console struct {
	Options
	client   *client.Client
	monitor  *monitor.Monitor
	session  session
	longKeys longKeys
	pending  pendingChanges
	pages    *template.Template
	mux      http.ServeMux
}

// New logs in to the cluster, if there is a user.
func New(o Options) (_ *Console, err error) {
	c := &Console{Options: o, session: session{token: rand.Text()}}
	if c.pages, err = template.New("").Funcs(c.templateFuncs()).ParseFS(files, "templates/*.html"); err != nil {
		return nil, err
	}
	cfg := o.Cluster
	cfg.MaxCallRecvMsgSize = cmp.Or(cfg.MaxCallRecvMsgSize, max(maxResponseBytes, cfg.MaxCallSendMsgSize))
	if c.client, err = client.New(cfg); err != nil {
		return nil, err
	}
	c.monitor = monitor.New(o.Cluster, o.Timeout, func(endpoint string, _ bool, args ...string) string {
		if endpoint == "" {
			return c.Shell.Line(o.Cluster.Endpoints, args...)
		}
		return c.Shell.Line([]string{endpoint}, args...)
	})
	c.route()
	return c, nil
}

// Close disconnects from the cluster.
func (c *Console) Close() {
	c.monitor.Close()
	_ = c.client.Close()
}

func (c *Console) route() {
	c.mux.Handle("GET /{$}", asset("index.html", "text/html"))
	c.mux.Handle("GET /console.css", asset("console.css", "text/css"))
	c.mux.Handle("GET /console.js", asset("console.js", "text/javascript"))
	c.mux.Handle("GET /icon.svg", asset("icon.svg", "image/svg+xml"))
	c.mux.HandleFunc("POST "+loginPath, c.session.login)
	c.mux.Handle("POST /download/export", c.download((*request).export))
	c.mux.Handle("POST /download/value", c.download((*request).rawValue))
	for name, view := range views {
		c.mux.Handle("POST /view/"+name, c.page(view))
	}
	if !c.Write {
		c.mux.HandleFunc("POST /view/change/", func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "This console is read-only. Start it with --write to make changes.", http.StatusForbidden)
		})
		return
	}
	for name, prepare := range changes {
		c.mux.Handle("POST /view/change/"+name, c.view(kind{}, func(r *request) error { return r.preview(prepare) }))
	}
	c.mux.Handle("POST /view/change/confirm", c.view(kind{}, (*request).confirm))
}

var views = map[string]func(*request) error{
	"alerts": func(*request) error { return nil }, // every page includes them
	"banner": (*request).banner, "overview": (*request).overview, "top": (*request).top, "cluster": (*request).cluster,
	"keys": (*request).keys, "folder": (*request).folder, "search": (*request).search, "sizes": (*request).sizes,
	"key": (*request).key, "edit": (*request).edit, "history": (*request).history,
	"watch": (*request).watch, "leases": (*request).leases, "lease": (*request).lease, "users": (*request).users, "can": (*request).can,
}

var changes = map[string]func(*request) (*change, error){
	"put": (*request).preparePut, "restore": (*request).prepareRestore, "delete": (*request).prepareDelete,
	"delete-prefix": (*request).prepareDeletePrefix, "import": (*request).prepareImport, "revoke": (*request).prepareRevoke,
	"compact": (*request).prepareCompact, "defragment": (*request).prepareDefragment, "disarm": (*request).prepareDisarm,
	"add-member": (*request).prepareAddMember, "remove-member": (*request).prepareRemoveMember, "promote": (*request).preparePromote,
}

// asset states the content type, since the system's table of extensions may be wrong.
func asset(name, contentType string) http.HandlerFunc {
	data, err := files.ReadFile("assets/" + name)
	if err != nil {
		panic(err)
	}
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType+"; charset=utf-8")
		_, _ = w.Write(data)
	}
}
