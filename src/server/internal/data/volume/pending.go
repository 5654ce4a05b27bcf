package volume

import (
	"slices"
	"sync"
	"time"
)

// pendingTimeout is how long released space counts although it does not show. Another process may have the file open.
const pendingTimeout = 10 * time.Second

// pending is the space that was released but does not show as free yet, which takes seconds on some file systems.
// The zero value is ready to use.
type pending struct {
	mu       sync.Mutex // guards releases
	releases []release  // usually empty
}

type release struct {
	dir       string
	bytes     int64 // that have not shown yet
	freeBytes int64 // of the volume, when it was last observed
	expires   time.Time
}

func (p *pending) add(dir string, bytes, freeBytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.releases = append(p.releases, release{dir: dir, bytes: bytes, freeBytes: freeBytes, expires: time.Now().Add(pendingTimeout)})
}

// observe takes any growth of the free space off each release on that volume. To expect too little only costs another file.
func (p *pending) observe(dir string, freeBytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.releases {
		if r := &p.releases[i]; same(r.dir, dir) {
			r.bytes -= max(freeBytes-r.freeBytes, 0)
			r.freeBytes = freeBytes
		}
	}
	p.releases = slices.DeleteFunc(p.releases, func(r release) bool { return r.bytes <= 0 || time.Now().After(r.expires) })
}

// bytes returns how much is pending on the volume of dir.
func (p *pending) bytes(dir string) (sum int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.releases {
		if same(r.dir, dir) {
			sum += r.bytes
		}
	}
	return sum
}
