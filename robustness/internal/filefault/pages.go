package filefault

import "encoding/binary"

// The layout of a bbolt file. It is read here without the server's code, so that a bug there cannot hide pages from the faults.
const (
	headerBytes  = 16 // page ID (8), flags (2), count (2), overflow pages (4)
	elementBytes = 16
	branchPage   = 1
	bucketFlag   = 1

	metaPageSize, metaRoot, metaPages, metaTransaction = 24, 32, 56, 64 // offsets in a meta page
	metaBytes                                          = 128            // bbolt's 80, and quoin's seal

	maxDepth = 16
)

// walker collects the extents of a database. A running member may be writing to it, so nothing in data is trusted.
type walker struct {
	data      []byte
	pageBytes int64
	seen      map[int64]bool
	extents   []extent
}

// liveExtents returns the bytes that the newest transaction of a database uses, and its page size.
func liveExtents(data []byte) ([]extent, int64) {
	w := &walker{data: data, seen: map[int64]bool{}}
	if w.pageBytes = w.number(metaPageSize, 4); w.pageBytes < sectorBytes || 2*w.pageBytes > int64(len(data)) {
		return nil, pageBytes
	}
	newer, older := int64(0), w.pageBytes
	if w.number(older+metaTransaction, 8) > w.number(newer+metaTransaction, 8) {
		newer, older = older, newer
	}
	w.add("the newer meta page", newer, metaBytes)
	w.add("the older meta page", older, metaBytes)
	w.page("the list of buckets", w.number(newer+metaRoot, 8), 0)
	return w.extents, w.pageBytes
}

// usedBytes returns the size of a database according to the meta pages at the start of data.
func usedBytes(data []byte) int64 {
	w := walker{data: data}
	size := w.number(metaPageSize, 4) % (1 << 20)
	return size * max(w.number(metaPages, 8), w.number(size+metaPages, 8))
}

// number returns a little-endian number below 2^40, or 0 outside of the file.
func (w *walker) number(offset, size int64) int64 {
	var b [8]byte
	if offset >= 0 && offset+size <= int64(len(w.data)) {
		copy(b[:], w.data[offset:offset+size])
	}
	return int64(binary.LittleEndian.Uint64(b[:]) % (1 << 40))
}

func (w *walker) add(part string, offset, bytes int64) {
	if bytes > 0 && offset+bytes <= int64(len(w.data)) {
		w.extents = append(w.extents, extent{part, offset, bytes})
	}
}

func (w *walker) page(part string, id int64, depth int) {
	start := id * w.pageBytes
	if id < 2 || w.seen[id] || depth > maxDepth || w.number(start, 8) != id {
		return
	}
	w.seen[id] = true
	branch, end := w.number(start+8, 2) == branchPage, start+headerBytes
	for i := range w.number(start+10, 2) {
		element := start + headerBytes + i*elementBytes
		if branch {
			end = element + w.number(element, 4) + w.number(element+4, 4)
			w.page(part, w.number(element+8, 8), depth+1)
			continue
		}
		key := element + w.number(element+4, 4)
		value := key + w.number(element+8, 4)
		end = value + w.number(element+12, 4)
		if w.number(element, 4)&bucketFlag != 0 && end <= int64(len(w.data)) {
			bucket := "bucket " + string(w.data[key:value])
			w.add(bucket, value, end-value) // a small bucket is stored inline
			w.page(bucket, w.number(value, 8), depth+1)
		}
	}
	if branch {
		part = "a branch page of " + part
	}
	w.add(part, start, end-start)
}
