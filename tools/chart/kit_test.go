package main

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"go.yaml.in/yaml/v3"

	"quoin.dev/quoin/internal/kubetools"
)

const root = "../.."

var (
	chart     = filepath.Join(root, chartDir)
	buildHelm = sync.OnceValues(func() (string, error) { return kubetools.Helm(context.Background()) })
)

func helm(t *testing.T) string {
	t.Helper()
	path, err := buildHelm()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// template renders the release "quoin" in the namespace "prod". The values are YAML, and args may override the namespace.
func template(t *testing.T, values string, args ...string) (string, error) {
	t.Helper()
	return runHelm(t.Context(), helm(t), values, append([]string{"template", "quoin", chart, "--namespace=prod", "--values=-"}, args...)...)
}

// render is template for values that must be accepted.
func render(t *testing.T, values string, args ...string) objects {
	t.Helper()
	out, err := template(t, values, args...)
	if err != nil {
		t.Fatal(err)
	}
	return parse(t, out)
}

// objects are Kubernetes objects by KIND/NAME.
type objects map[string]node

// parse fails on duplicate keys and objects, which Helm lets pass.
func parse(t *testing.T, text string) objects {
	t.Helper()
	all := objects{}
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var n node
		if err := decoder.Decode(&n.value); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatalf("%v in:\n%s", err, text)
		}
		id := n.at("kind").text() + "/" + n.at("metadata", "name").text()
		if _, twice := all[id]; twice {
			t.Fatalf("%s is rendered twice", id)
		}
		if n.value != nil {
			all[id] = n
		}
	}
}

// A node is a part of a YAML document. A missing part has the value nil.
type node struct{ value any }

// at descends by the keys of maps, and in lists by an index or an element's name.
func (n node) at(path ...string) node {
	for _, step := range path {
		fields, _ := n.value.(map[string]any)
		next := node{fields[step]}
		for i, item := range n.list() {
			if step == strconv.Itoa(i) || step == item.at("name").text() {
				next = item
			}
		}
		n = next
	}
	return n
}

func (n node) list() (items []node) {
	values, _ := n.value.([]any)
	for _, v := range values {
		items = append(items, node{v})
	}
	return items
}

// text returns "" for anything but a string.
func (n node) text() string {
	s, _ := n.value.(string)
	return s
}

func (n node) String() string {
	out, _ := yaml.Marshal(n.value)
	return string(out)
}

// expect compares a node with a YAML text.
func (n node) expect(t *testing.T, want string) {
	t.Helper()
	var wanted node
	if err := yaml.Unmarshal([]byte(want), &wanted.value); err != nil {
		t.Fatal(err)
	}
	if n.String() != wanted.String() {
		t.Errorf("got:\n%swant:\n%s", n, wanted)
	}
}

// pod returns the pod or pod template of an object.
func (o objects) pod(id string) node {
	if strings.HasPrefix(id, "Pod/") {
		return o[id]
	}
	return o[id].at("spec", "template")
}

func (o objects) container(id string) node { return o.pod(id).at("spec", "containers", "0") }

// env returns the variables of an object's first pod in the namespace "prod", expanded as the kubelet does it.
func (o objects) env(id string) map[string]string {
	fields := map[string]string{"metadata.namespace": "prod", "metadata.name": o[id].at("metadata", "name").text() + "-0"}
	env, references := map[string]string{}, []string{"$$", "$"}
	for _, v := range o.container(id).at("env").list() {
		name := v.at("name").text()
		env[name] = strings.NewReplacer(references...).Replace(v.at("value").text()) + fields[v.at("valueFrom", "fieldRef", "fieldPath").text()]
		references = append(references, "$("+name+")", env[name])
	}
	return env
}

// The workloads of the release.
const (
	members = "StatefulSet/quoin"
	backups = "Deployment/quoin-backup"
	testPod = "Pod/quoin-test"
)
