package token

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// Errors of settings and keys, with the texts that etcd has for them.
var (
	errInvalidOptions = errors.New("auth: invalid auth options")
	errMissingKey     = errors.New("auth: missing key data")
	errKeyMismatch    = errors.New("auth: public and private keys don't match")
	// errVerifyOnly means that a token was requested from a member that has only a public key.
	errVerifyOnly = errors.New("auth: token signing attempted with verify-only key")
)

// Kinds of tokens.
const (
	kindNone   = ""
	kindSimple = "simple"
	kindJWT    = "jwt"
)

const defaultJWTTTL = 5 * time.Minute

// Options are the parsed value of --auth-token. Create them with Parse.
type Options struct {
	// Unknown lists the names of unrecognised options, sorted.
	Unknown []string

	kind   string
	method jwt.SigningMethod // the rest is for kindJWT
	files  keyFiles
	ttl    time.Duration
}

// Parse reads the text of --auth-token without opening a file. Errors: errInvalidOptions
// with the reason, errMissingKey.
func Parse(text string) (Options, error) {
	kind, rest, some := strings.Cut(text, ",")
	values := map[string]string{}
	for some {
		var pair string
		pair, rest, some = strings.Cut(rest, ",")
		key, value, ok := strings.Cut(strings.TrimSpace(pair), "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		if _, twice := values[key]; !ok || twice {
			return Options{}, invalid("each option must appear once, as name=value; got %q", pair)
		}
		values[key] = value
	}
	switch kind = strings.TrimSpace(kind); kind {
	case kindNone, kindSimple:
		return Options{kind: kind}, nil
	case kindJWT:
		return parseJWT(values)
	}
	return Options{}, invalid(`unknown token type %q, want "simple" or "jwt"`, kind)
}

func parseJWT(values map[string]string) (Options, error) {
	o := Options{kind: kindJWT, ttl: defaultJWTTTL, files: keyFiles{public: values["pub-key"], private: values["priv-key"]}}
	name := values["sign-method"]
	o.method = jwt.GetSigningMethod(name)
	if o.method == nil || o.method == jwt.SigningMethodNone {
		return Options{}, invalid("sign-method %q is not one of RS256, RS384, RS512, PS256, PS384, PS512, ES256, ES384, ES512, HS256, "+
			"HS384, HS512, EdDSA", name)
	}
	_, symmetric := o.method.(*jwt.SigningMethodHMAC)
	if o.files.private == "" && (symmetric || o.files.public == "") {
		return Options{}, errMissingKey
	}
	if text, given := values["ttl"]; given {
		var err error
		if o.ttl, err = time.ParseDuration(text); err != nil {
			return Options{}, invalid("ttl: %v", err)
		}
		if o.ttl < time.Second {
			// Tokens carry their expiry time in whole seconds.
			return Options{}, invalid("ttl must be at least 1s, got %s", text)
		}
	}
	for _, known := range []string{"sign-method", "pub-key", "priv-key", "ttl"} {
		delete(values, known)
	}
	o.Unknown = slices.Sorted(maps.Keys(values))
	return o, nil
}

// CheckFiles reads the key files and returns any error that would prevent a member from starting.
func (o Options) CheckFiles() error {
	if o.kind != kindJWT {
		return nil
	}
	_, err := o.files.load(o.method)
	return err
}

// Weakness reads the key files and returns an error if the keys are weak and should be replaced. A member still starts with them.
func (o Options) Weakness() error {
	if o.kind != kindJWT {
		return nil
	}
	data, err := o.files.read()
	if err != nil {
		return err
	}
	return weakness(o.method, data)
}

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errInvalidOptions, fmt.Sprintf(format, args...))
}
