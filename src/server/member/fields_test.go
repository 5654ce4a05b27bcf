package member

import (
	"reflect"
	"testing"
)

// Member repeats fields of its layers, and the compiler does not notice one that wire omits.
func TestStartedMemberHasEveryExportedField(t *testing.T) {
	simulate(t, func(t *testing.T) {
		for field, value := range reflect.ValueOf(startReady(t, singleConfig(t))).Elem().Fields() {
			if field.IsExported() && value.IsZero() {
				t.Errorf("Member.%s is not set", field.Name)
			}
		}
	})
}
