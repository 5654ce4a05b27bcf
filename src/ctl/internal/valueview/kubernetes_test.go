package valueview

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
	"google.golang.org/protobuf/encoding/protowire"
)

func bytesField(number protowire.Number, parts ...string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), strings.Join(parts, "")))
}

func intField(number protowire.Number, v int64) string {
	return string(protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), uint64(v)))
}

func envelope(apiVersion, kind string, fields ...string) string {
	return "k8s\x00" + bytesField(1, bytesField(1, apiVersion), bytesField(2, kind)) + bytesField(2, fields...)
}

var pod = func() string {
	b, i := bytesField, intField
	return envelope("v1", "Pod",
		b(1, b(1, "0"), b(2), i(7, 0), b(8, i(1, 86400)), b(11, b(1, "empty"), b(2)), b(17, b(7, b(1, `{"f:spec":{}}`)))),
		b(2, b(1, b(2, b(2), i(99, 1)), i(99, 2)), i(4, 0), i(11, 0), i(21, 0), i(25, -1), b(32, b(1, "cpu"), b(2, b(1, "5m")))),
		b(3, b(1)))
}()

func TestKubernetes(t *testing.T) {
	checkRender(t, pod, Kubernetes, `apiVersion: v1
kind: Pod
metadata:
  creationTimestamp: "1970-01-02T00:00:00Z"
  labels:
    empty: ""
  managedFields:
  - fieldsV1:
      f:spec: {}
  name: "0"
spec:
  automountServiceAccountToken: false
  overhead:
    cpu: 5m
  priority: -1
  terminationGracePeriodSeconds: 0
  volumes:
  - "2.99": 1
    "99": 2
    emptyDir: {}
`)
	b, i := bytesField, intField
	checkRender(t, envelope("v1", "Secret", b(2, b(1, "a"), b(2, "abc"))), Kubernetes, "apiVersion: v1\ndata:\n  a: YWJj\nkind: Secret\n")
	checkRender(t, envelope("policy/v1", "PodDisruptionBudget", b(2, b(1, i(2, 3)), b(3, i(1, 1), b(3, "5%")))), Kubernetes,
		"apiVersion: policy/v1\nkind: PodDisruptionBudget\nspec:\n  maxUnavailable: 5%\n  minAvailable: 3\n")
	checkRender(t, envelope("x/v1", "New", b(1, b(1, "name")), i(2, 7), b(2, "\xff")), Kubernetes,
		"apiVersion: x/v1\nkind: New\n\"1\":\n  \"1\": name\n\"2\":\n- 7\n- /w==\n")
	checkRender(t, "k8s:enc:aescbc:v1:key1:\xff:\x00", Kubernetes,
		"# Kubernetes encrypted this object at rest. Read it with kubectl.\nprovider: aescbc v1\nkeyName: key1\nencryptedBytes: 3\n")
}

func TestSchemaIsComplete(t *testing.T) {
	builtIn := strings.Fields("bool bytes int32 int64 string resource.Quantity intstr.IntOrString runtime.RawExtension")
	messages := loadSchema().messages
	for name, fields := range messages {
		for number, f := range fields {
			if !number.IsValid() || messages[f.typ] == nil && !slices.Contains(builtIn, f.typ) {
				t.Errorf("%s: cannot decode field %d, %+v", name, number, f)
			}
		}
	}
}

// TestKubernetesFixtures compares with the JSON that Kubernetes writes for a fully populated object of every kind.
func TestKubernetesFixtures(t *testing.T) {
	dir := os.Getenv("QUOIN_K8S_API")
	if dir == "" {
		t.Skip("set QUOIN_K8S_API to the directory of the k8s.io/api version named in schema.txt")
	}
	files, err := filepath.Glob(filepath.Join(dir, "testdata", "HEAD", "*.pb"))
	if len(files) == 0 {
		t.Fatalf("no fixtures in %s: %v", dir, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			if strings.HasSuffix(file, ".WatchEvent.pb") {
				t.Skip("a watch event is never stored, and its envelope names no kind")
			}
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			value, err := os.ReadFile(file)
			must(err)
			reference, err := os.ReadFile(strings.TrimSuffix(file, ".pb") + ".json")
			must(err)
			text, err := Render(value, Kubernetes)
			must(err)
			var got, want map[string]any
			must(yaml.Unmarshal([]byte(text), &got))
			must(yaml.Unmarshal(reference, &want))
			if spec, ok := want["spec"].(map[string]any); ok && len(spec) == 0 {
				delete(want, "spec") // StorageVersion's spec has no fields, and Render leaves out empty ones.
			}
			if !reflect.DeepEqual(got, want) {
				a, _ := yaml.Marshal(want)
				b, _ := yaml.Marshal(got)
				t.Errorf("differs from the JSON: %v", Diff(a, b))
			}
		})
	}
}
