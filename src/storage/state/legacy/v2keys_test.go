package legacy

import (
	"fmt"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestV2AuthInASnapshotWithoutKeys(t *testing.T) {
	for warnings, enabled := range []bool{false, true} {
		image := fmt.Appendf(nil, `{"Root":{"Children":{"2":{"Children":{"enabled":{"Value":"%t"}}}}}}`, enabled)
		loss, err := V2Guard{}.Check(image, nil)
		if err != nil || loss != (V2Loss{Auth: enabled}) {
			t.Errorf("enabled=%t: Check = %+v, %v", enabled, loss, err)
		}
		core, logs := observer.New(zap.WarnLevel)
		V2Warner{zap.New(core)}.Snapshot(image)
		if logs.Len() != warnings {
			t.Errorf("enabled=%t: logged %v", enabled, logs.All())
		}
	}
}
