package longevity

import (
	"errors"
	"testing"

	"quoin.dev/api/mvccpb"
)

func TestMirrorFindsWrongEvents(t *testing.T) {
	kv := func(key string, revision int64) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{Key: []byte(key), ModRevision: revision}
	}
	a, b := &mvccpb.Event{Kv: kv("a", 1)}, &mvccpb.Event{Kv: kv("b", 1)}
	deleted := &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: kv("a", 2), PrevKv: a.Kv}
	for name, responses := range map[string][][]*mvccpb.Event{
		"correct":              {{a, b, deleted}, {{Kv: kv("a", 3)}}},
		"gap":                  {{a}, {{Kv: kv("b", 3)}}},
		"repeated":             {{a, a}},
		"split revision":       {{a}, {b}},
		"wrong previous value": {{a}, {{Kv: kv("a", 2), PrevKv: kv("a", 2)}}},
		"missed creation":      {{b}, {deleted}},
	} {
		m := mirror{keys: map[string]*mvccpb.KeyValue{}}
		var err error
		for _, events := range responses {
			err = errors.Join(err, m.apply(events))
		}
		if errors.Is(err, errWrong) == (name == "correct") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCompareFindsEachDifference(t *testing.T) {
	w := writer{written: 2 * liveKeys}
	for field, alter := range map[string]func(*mvccpb.KeyValue){
		"none":    func(*mvccpb.KeyValue) {},
		"key":     func(kv *mvccpb.KeyValue) { kv.Key[0]++ },
		"value":   func(kv *mvccpb.KeyValue) { kv.Value[0]++ },
		"version": func(kv *mvccpb.KeyValue) { kv.Version++ },
		"lease":   func(kv *mvccpb.KeyValue) { kv.Lease++ },
	} {
		got := w.expected()
		alter(got[liveKeys])
		if err := compare("it", got, w.expected()); errors.Is(err, errWrong) == (field == "none") {
			t.Errorf("%s: %v", field, err)
		}
	}
	if compare("it", w.expected()[:liveKeys], w.expected()) == nil {
		t.Error("a missing key was accepted")
	}
}
