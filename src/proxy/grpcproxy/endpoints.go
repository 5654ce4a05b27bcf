package grpcproxy

import (
	"regexp"
	"strings"

	"go.uber.org/zap"

	"quoin.dev/client"
)

// withoutHost matches an endpoint such as :2379, which means this machine.
var withoutHost = regexp.MustCompile(`^(https?://)?(:\d+/?)$`)

// usableEndpoints logs and drops invalid endpoints, since etcd's proxy works as long as one is valid. If none is, it returns them all,
// so that the client reports the error.
func usableEndpoints(given []string, log *zap.Logger) []string {
	var usable []string
	var invalid []error
	for _, e := range given {
		if e = withoutHost.ReplaceAllString(strings.TrimSpace(e), "${1}localhost${2}"); e == "" {
			continue
		}
		c, err := client.New(client.Config{Endpoints: []string{e}, Logger: zap.NewNop()}) // it does not connect
		if err != nil {
			invalid = append(invalid, err)
			continue
		}
		_ = c.Close()
		usable = append(usable, e)
	}
	if len(usable) == 0 {
		return given
	}
	for _, err := range invalid {
		log.Warn("ignoring an invalid endpoint", zap.Error(err))
	}
	return usable
}
