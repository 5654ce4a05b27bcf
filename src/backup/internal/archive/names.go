package archive

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/keyring"
)

const (
	manifestDir = "manifests/"
	dataDir     = "data/"

	kindFull         = "full"
	kindIncrement    = "increment"
	kindVerification = "verification"
	// kindBackdated is a note about an increment. It must sort before kindIncrement, as kindFull does.
	kindBackdated = "backdated"
	// kindIdle is a note whose name says everything.
	kindIdle = "idle"
)

type manifestName struct {
	timeline catalog.TimelineID
	kind     string
	entry    catalog.Entry
}

func (n manifestName) String() string {
	return fmt.Sprintf("%s%s/%s_%s_%d_%d.json", manifestDir, n.timeline, n.kind, n.entry.ID(), n.entry.First, n.entry.Last)
}

// object returns the name of the object that the manifest describes. It does not depend on the revisions.
func (n manifestName) object(keys keyring.Keys) string {
	if keys.Encrypted() {
		return n.possibleObjects()[1]
	}
	return n.possibleObjects()[0]
}

// possibleObjects returns the name of the object without and with encryption.
func (n manifestName) possibleObjects() []string {
	suffix := ".db"
	if n.kind == kindIncrement {
		suffix = ".inc"
	}
	plain := dataDir + n.timeline.String() + "/" + n.entry.ID() + suffix
	return []string{plain, plain + ".age"}
}

// parseName is the inverse of String. A field that does not parse fails the comparison at the end.
func parseName(text string) (n manifestName, ok bool) {
	fields := strings.FieldsFunc(strings.TrimSuffix(text, ".json"), func(r rune) bool { return r == '/' || r == '_' || r == '-' })
	if len(fields) != 8 {
		return n, false
	}
	n.timeline.Cluster, _ = strconv.ParseUint(fields[1], 16, 64)
	n.timeline.Generation, _ = strconv.Atoi(fields[2])
	n.kind = fields[3]
	at, _ := time.Parse(catalog.IDTimeLayout, fields[4])
	nonce, _ := strconv.ParseUint(fields[5], 16, 32)
	n.entry = catalog.Entry{UnixMilli: at.UnixMilli(), Nonce: uint32(nonce)}
	n.entry.First, _ = strconv.ParseInt(fields[6], 10, 64)
	n.entry.Last, _ = strconv.ParseInt(fields[7], 10, 64)
	return n, n.String() == text
}
