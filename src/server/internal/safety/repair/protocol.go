package repair

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"time"

	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

// Both calls post a request. Status 503 means "not now", and 425 that the peer is behind. 409 means that it can never help, and 410
// that the member was removed. etcd and older versions respond with 404.
const (
	// PathPrefix is where a Server must be mounted on the peer port.
	PathPrefix = "/quoin/repair/"
	// offerPath responds with an offer.
	offerPath = PathPrefix + "offer"
	// databasePath responds with the 4-byte length of a header, the header, and the database.
	databasePath = PathPrefix + "database"

	// maxMessageBytes is enough for hundreds of members.
	maxMessageBytes = 1 << 20
	// chunkBytes is the unit of a transfer.
	chunkBytes = 256 << 10
)

// stallTimeout returns how long either side of a call waits for the next bytes: one request timeout for the network, and one for the peer.
func stallTimeout(request time.Duration) time.Duration { return 2 * request }

// receiverTimeout is how long the sender of a database waits for the receiver, whose disk may pause.
func receiverTimeout(request time.Duration) time.Duration {
	return max(stallTimeout(request), 2*time.Minute)
}

// request describes the damaged member. Its cluster ID is 0 if it has lost that too.
type request struct {
	lineage.State
	// Index is a committed entry that the peer must have applied. Term is its term, or 0 if unknown.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Rejoins asks the peer to confirm that there is a quorum to rejoin.
	Rejoins bool `json:"rejoins,omitempty"`
	// Stuck means that all voters are up and none has made an offer, so that the database of a rolled-back one will do.
	Stuck bool `json:"stuck,omitempty"`
}

// offer says that a peer can help.
type offer struct {
	ClusterID uint64              `json:"cluster"`
	Members   []membership.Member `json:"members"`
	Leads     bool                `json:"leads,omitempty"`
	Applied   uint64              `json:"applied"`
	Bytes     int64               `json:"bytes"` // of the database, roughly
}

// header precedes a database.
type header struct {
	Snapshot []byte `json:"snapshot"` // an encoded raftpb.Snapshot
	Term     uint64 `json:"term"`     // see datadir.Fetched
	Bytes    int64  `json:"bytes"`
}

func (h header) write(w io.Writer) error {
	body, err := json.Marshal(h)
	if err != nil {
		return err
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	return err
}

func readHeader(r io.Reader) (h header, err error) {
	var length uint32
	if err := binary.Read(r, binary.BigEndian, &length); err != nil {
		return h, err
	}
	if length > maxMessageBytes {
		return h, errors.New("the header of the response is too long")
	}
	body := make([]byte, length)
	if _, err := io.ReadFull(r, body); err != nil {
		return h, err
	}
	return h, json.Unmarshal(body, &h)
}
