package command

import (
	"bufio"
	"errors"
	"io"
	"math"
	"strconv"

	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/input"
)

const (
	// inputBufferBytes is the buffer size for stdin.
	inputBufferBytes = 64 << 10
	// defaultRequestBytes is the client's limit without --max-request-bytes.
	defaultRequestBytes = 2 << 20
	// escapeBytes is the size of \xff, the longest way to write a byte.
	escapeBytes = 4
)

// errNUL explains an invalid line with a NUL byte.
var errNUL = errors.New("the input has a NUL byte, as in UTF-16 or binary data; save it as UTF-8")

func newTextReader(stdin io.Reader) *bufio.Reader {
	raw := bufio.NewReaderSize(stdin, inputBufferBytes)
	return bufio.NewReaderSize(input.NewTextReader(raw), inputBufferBytes)
}

// stdinLimit bounds the input for one request. The largest request that may be sent fits, even if all of it is escaped.
func (a *app) stdinLimit() input.Limit {
	// put reads its value before the variables are loaded.
	text, _, _ := input.AsInteger.Read(a.getenv(term.Variable("max-request-bytes")))
	variable, _ := strconv.ParseInt(text, 0, 64) // loadEnv reports an invalid one
	requestBytes := min(max(defaultRequestBytes, int64(a.flags.maxRequestBytes), variable), math.MaxInt32)
	return input.Limit{What: "one request; send less at a time, or raise --max-request-bytes", Bytes: escapeBytes * requestBytes}
}
