package autocluster

import (
	"fmt"
	"strconv"
	"strings"
	"sync"

	"go.uber.org/zap"

	"quoin.dev/pkg/input"
)

// maxSizeFileBytes bounds the read of a file that should hold one number.
const maxSizeFileBytes = 64

// sizeFile reads the desired size, and logs changes.
type sizeFile struct {
	path   string
	listed int
	logger *zap.Logger

	mu   sync.Mutex // guards last
	last string     // the last result that was logged
}

// read returns the desired size. 0 means that the membership must not change, which is also the result for a bad file.
func (f *sizeFile) read() int {
	if f.path == "" {
		return f.listed
	}
	size, err := ReadSize(f.path, f.listed)
	f.mu.Lock()
	defer f.mu.Unlock()
	result := fmt.Sprint(size, err)
	switch {
	case result == f.last:
	case err != nil:
		f.logger.Warn("failed to read the desired cluster size; no member is added or removed for it", zap.Error(err))
	default:
		f.logger.Info("read the desired cluster size", zap.Int("size", size))
	}
	f.last = result
	return size
}

// ReadSize reads --cluster-size-file. listed is the number of members in --initial-cluster.
func ReadSize(path string, listed int) (int, error) {
	data, err := input.Limit{What: "a cluster size", Bytes: maxSizeFileBytes}.ReadText(path)
	if err != nil {
		return 0, err
	}
	text := strings.TrimSpace(string(data))
	size, err := strconv.Atoi(text)
	if err != nil || size < 0 || size > listed {
		return 0, fmt.Errorf("%s must hold a number from 0 to %d, the number of members in --initial-cluster, but holds %q", path, listed, text)
	}
	return size, nil
}
