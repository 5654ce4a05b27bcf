package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"time"
	"unicode/utf8"

	"quoin.dev/client"
	"quoin.dev/pkg/input"
	"quoin.dev/storage/v2layout"
)

// Loaded counts what Load has done with the files and directories it was given.
type Loaded struct {
	// Created counts new nodes, Existing counts nodes that were left unchanged, and Expired counts nodes whose TTL had run out.
	Created, Existing, Expired int
}

// recordLimit leaves room for the escapes of JSON around the largest values that members accept.
var recordLimit = input.Limit{What: "one exported key", Bytes: 32 << 20}

// Load creates the files and directories of an old store from the JSON lines that quoinutl exports. It leaves existing nodes
// unchanged, so it is safe to rerun after a failure and while clients use the new store.
func (s *Store) Load(ctx context.Context, in io.Reader) (Loaded, error) {
	var l Loaded
	over := "" // a directory that has expired
	record := recordLimit.Reader(in)
	for lines := json.NewDecoder(record); ; record.Reset() {
		e, err := readRecord(lines)
		if errors.Is(err, io.EOF) {
			return l, nil
		} else if err != nil {
			return l, fmt.Errorf("record %d: %w", l.Created+l.Existing+l.Expired+1, err)
		}
		r := Request{Path: e.Path, Action: Create, Dir: e.Dir, Value: e.Value}
		if e.Expiration != nil {
			left := int64(math.Ceil(e.Expiration.Sub(s.now()).Seconds()))
			r.TTL = &left
		}
		if over != "" && below(e.Path, over) || r.TTL != nil && *r.TTL <= 0 {
			if l.Expired++; over == "" || !below(e.Path, over) {
				over = e.Path
			}
			continue
		}
		if err := s.load(ctx, r, e.InOrder); err == nil {
			l.Created++
		} else if no := (*Error)(nil); errors.As(err, &no) && no.Code == KeyExists {
			l.Existing++
		} else {
			return l, fmt.Errorf("%s: %w", e.Path, err)
		}
	}
}

func readRecord(lines *json.Decoder) (e v2layout.Exported, err error) {
	var record json.RawMessage
	if err := lines.Decode(&record); err != nil {
		return e, err
	}
	if !utf8.Valid(record) { // encoding/json would replace those bytes
		return e, errors.New("it is not UTF-8; save the file as UTF-8")
	}
	err = json.Unmarshal(record, &e)
	return e, err
}

// loadTimeout bounds loading one key.
const loadTimeout = 30 * time.Second

func (s *Store) load(ctx context.Context, r Request, inOrder int64) error {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	if inOrder > 0 {
		if err := s.raiseOrder(ctx, r.Path, inOrder); err != nil {
			return err
		}
	}
	_, err := s.Change(ctx, r)
	return err
}

// raiseOrder makes the names of a directory's future in-order keys greater than number.
func (s *Store) raiseOrder(ctx context.Context, dir string, number int64) error {
	key := s.layout.Order(dir)
	for {
		resp, err := s.client.Get(ctx, key)
		if err != nil {
			return Refusal(err)
		}
		var at int64 // the revision of the key, 0 without one
		if len(resp.Kvs) > 0 {
			at = resp.Kvs[0].ModRevision
			if last, err := strconv.ParseInt(string(resp.Kvs[0].Value), 10, 64); err == nil && last >= number {
				return nil
			}
		}
		done, err := s.client.Txn(ctx).If(client.Compare(client.ModRevision(key), "=", at)).Then(client.OpPut(key, strconv.FormatInt(number, 10))).Commit()
		if err != nil || done.Succeeded {
			return Refusal(err)
		}
	}
}
