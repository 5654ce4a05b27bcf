package probe

import (
	"slices"
	"strings"

	"quoin.dev/client"
)

// IsPlaintext reports whether a client with cfg connects to an endpoint without TLS.
func IsPlaintext(cfg client.Config, endpoint string) bool {
	switch scheme, _, _ := strings.Cut(strings.ToLower(strings.TrimSpace(endpoint)), ":/"); scheme {
	case "https", "unixs":
		return false
	case "http":
		return true
	}
	return cfg.TLS == nil
}

// SafeForLogin returns those of a member's URLs that may get the login of cfg. If all endpoints of cfg use TLS, those are the ones that
// use it too.
func SafeForLogin(cfg client.Config, urls []string) []string {
	plaintext := func(endpoint string) bool { return IsPlaintext(cfg, endpoint) }
	if cfg.Username == "" && cfg.Token == "" || slices.ContainsFunc(cfg.Endpoints, plaintext) {
		return urls
	}
	return slices.DeleteFunc(slices.Clone(urls), plaintext)
}

// preferTLS returns the URLs at which to query a member. If the login may go to none of them, it returns the same addresses with TLS:
// during a move to TLS, a member serves that before it advertises it.
func (p *Prober) preferTLS(urls []string) []string {
	cfg := p.cfg
	cfg.Username = p.auth.name
	if safe := SafeForLogin(cfg, urls); len(safe) > 0 {
		return safe
	}
	secure := make([]string, len(urls))
	for i, u := range urls {
		secure[i] = withTLS(u)
	}
	return secure
}

// withTLS returns the counterpart of a plaintext URL.
func withTLS(plaintext string) string {
	scheme, rest, found := strings.Cut(plaintext, "://")
	if !found {
		return "https://" + plaintext
	}
	return scheme + "s://" + rest
}

// withPlaintextAdvice adds the next step if a member was queried at the TLS counterpart of its URL, and serves no TLS there. Other
// failures, such as an untrusted certificate, are no reason to send the login in plaintext.
func withPlaintextAdvice(trouble string, m *client.Member, endpoint string) string {
	const guess = " (try http://)"
	i := slices.IndexFunc(m.ClientURLs, func(u string) bool { return withTLS(u) == endpoint })
	if i < 0 || !strings.Contains(trouble, guess) {
		return trouble
	}
	return strings.Replace(trouble, guess, " (to query it without TLS, add "+oneLine(m.ClientURLs[i])+" to --endpoints)", 1)
}
