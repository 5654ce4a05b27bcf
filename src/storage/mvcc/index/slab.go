package index

import (
	"fmt"
	"math"
	"math/bits"
	"unsafe"
)

// A slab allocates items of one pointer-free type and addresses them by id. It grows in chunks, so growth copies nothing. It
// releases a chunk once all its items are free. Id 0 is never allocated and means none.
type slab[T any] struct {
	what      string
	chunks    []*[slabChunkItems]T // nil where released
	usages    []slabUsage          // one per chunk
	freeSlots []uint32             // indexes of released chunks
	open      []uint32             // chunks with free items
	used      int
}

const (
	slabChunkItems = 256
	slabMaxItems   = math.MaxUint32
)

// A slabUsage says which items of a chunk are free: one bit each.
type slabUsage struct {
	free   [slabChunkItems / 64]uint64
	used   int32
	openAt uint32 // index in slab.open, while the chunk has free items
}

func (s *slab[T]) at(id uint32) *T {
	return &s.chunks[id/slabChunkItems][id%slabChunkItems]
}

// find is like at for an id that may have been freed since. It returns nil, a zeroed item, or the item that reuses the id.
func (s *slab[T]) find(id uint32) *T {
	if s.chunks[id/slabChunkItems] == nil {
		return nil
	}
	return s.at(id)
}

// alloc returns the id of a zeroed item.
func (s *slab[T]) alloc() uint32 {
	if len(s.open) == 0 {
		s.grow()
	}
	chunk := s.open[len(s.open)-1]
	usage := &s.usages[chunk]
	for w, free := range usage.free {
		if free == 0 {
			continue
		}
		usage.free[w] = free & (free - 1)
		usage.used++
		s.used++
		if usage.used == slabChunkItems {
			s.open = s.open[:len(s.open)-1]
		}
		return chunk*slabChunkItems + uint32(w*64+bits.TrailingZeros64(free))
	}
	panic("index: a slab chunk is marked as open but has no free item")
}

func (s *slab[T]) grow() {
	var chunk uint32
	if n := len(s.freeSlots); n > 0 {
		chunk = s.freeSlots[n-1]
		s.freeSlots = s.freeSlots[:n-1]
	} else {
		if (len(s.chunks)+1)*slabChunkItems > slabMaxItems {
			panic(fmt.Sprintf("index: reached the limit of 2^32 %s", s.what))
		}
		chunk = uint32(len(s.chunks))
		s.chunks = append(s.chunks, nil)
		s.usages = append(s.usages, slabUsage{})
	}
	s.chunks[chunk] = new([slabChunkItems]T)
	usage := &s.usages[chunk]
	*usage = slabUsage{openAt: uint32(len(s.open))}
	for w := range usage.free {
		usage.free[w] = math.MaxUint64
	}
	if chunk == 0 {
		usage.free[0] &^= 1
		usage.used = 1
	}
	s.open = append(s.open, chunk)
}

// release frees an item. It zeroes the item at once, to expose any use of a stale id.
func (s *slab[T]) release(id uint32) {
	chunk := id / slabChunkItems
	usage := &s.usages[chunk]
	w, bit := id%slabChunkItems/64, uint64(1)<<(id%64)
	if id == 0 || s.chunks[chunk] == nil || usage.free[w]&bit != 0 {
		panic(fmt.Sprintf("index: cannot free item %d of the %s: it is not in use", id, s.what))
	}
	*s.at(id) = *new(T)
	usage.free[w] |= bit
	s.used--
	if usage.used == slabChunkItems {
		usage.openAt = uint32(len(s.open))
		s.open = append(s.open, chunk)
	}
	usage.used--
	if usage.used == 0 {
		last := s.open[len(s.open)-1]
		s.open[usage.openAt] = last
		s.usages[last].openAt = usage.openAt
		s.open = s.open[:len(s.open)-1]
		s.chunks[chunk] = nil
		s.freeSlots = append(s.freeSlots, chunk)
	}
}

func (s *slab[T]) heldBytes() int64 {
	held := int64(len(s.chunks)-len(s.freeSlots)) * int64(unsafe.Sizeof([slabChunkItems]T{}))
	return held + int64(cap(s.chunks))*8 + int64(cap(s.usages))*int64(unsafe.Sizeof(slabUsage{})) +
		int64(cap(s.freeSlots)+cap(s.open))*4
}
