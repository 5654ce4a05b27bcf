package embed

import (
	"encoding/json"
	"expvar"
	"fmt"
	"net/http"
	"os"

	"quoin.dev/server/port/webguard"
	"quoin.dev/server/rpc/overload"
)

// serveVars serves GET /debug/vars: the process's expvars plus this member's state. That state is not an expvar, since a process
// may run several members.
func (s *Server) serveVars(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet {
		w.Header().Set("Allow", http.MethodGet)
		http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
		return
	}
	vars := map[string]json.RawMessage{}
	expvar.Do(func(kv expvar.KeyValue) { vars[kv.Key] = json.RawMessage(kv.Value.String()) })
	vars["cmdline"], _ = json.Marshal(webguard.RedactArgs(os.Args)) // strings always encode
	if status, err := json.Marshal(s.Member.Node.Status()); err == nil {
		vars["raft.status"] = status
	}
	if limit, ok := overload.OpenFilesLimit(); ok {
		vars["file_descriptor_limit"] = json.RawMessage(fmt.Sprint(limit))
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", " ")
	_ = encoder.Encode(vars)
}
