package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// Unquoted, each of these names would be a boolean, a number or null.
func TestNamesStayStrings(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"true", "null", "no", "1e3", "0755"} {
		values := strings.ReplaceAll(`
priorityClassName: NAME
persistence: {storageClass: NAME}
serviceAccount: {name: NAME}
auth: {existingSecret: NAME, passwordKey: NAME, jwt: {existingSecret: NAME, privateKeyKey: NAME}}
tls: {peer: {enabled: true, existingSecret: NAME}, keys: {cert: NAME}}
backup: {to: "pvc://`+name+`", credentialsSecret: NAME}
restore: {from: "pvc://`+name+`"}
`, "NAME", fmt.Sprintf("%q", name))
		out, err := template(t, values, "--namespace="+name)
		if err != nil {
			t.Fatal(err)
		}
		// The parser here reads "no" as a string, unlike that of Kubernetes.
		if strings.Contains(out, ": "+name+"\n") && name != "true" {
			t.Errorf("%s is not quoted:\n%s", name, out)
		}
		o := parse(t, out)
		pod, backup := o.pod(members).at("spec"), o.pod(backups).at("spec")
		for i, n := range []node{
			o[members].at("metadata", "namespace"), o["ServiceAccount/"+name].at("metadata", "name"),
			o[members].at("spec", "volumeClaimTemplates", "0", "spec", "storageClassName"),
			pod.at("priorityClassName"), pod.at("serviceAccountName"),
			pod.at("volumes", "root", "secret", "secretName"), pod.at("volumes", "root", "secret", "items", "0", "key"),
			pod.at("volumes", "jwt", "secret", "secretName"), pod.at("volumes", "jwt", "secret", "items", "0", "key"),
			pod.at("volumes", "peer", "secret", "secretName"), pod.at("volumes", "peer", "secret", "items", "1", "key"),
			pod.at("volumes", "backups", "persistentVolumeClaim", "claimName"), backup.at("volumes", "backups", "persistentVolumeClaim", "claimName"),
			o.container(backups).at("envFrom", "0", "secretRef", "name"),
		} {
			if n.value != name {
				t.Errorf("field %d is %#v, want %q", i, n.value, name)
			}
		}
	}
}

func TestTextArrivesUnchanged(t *testing.T) {
	t.Parallel()
	const text = "a: b # 'c' \"d\" \\n {{ .Release.Name }} [e], *f &g $(ETCD_NAME) $$ é\n---\nkind: Secret"
	quoted, _ := json.Marshal(text)
	o := render(t, strings.NewReplacer("TEXT", string(quoted), "URL", `"s3://b/`+string(quoted[1:strings.Index(string(quoted), `\n---`)])+`"`).Replace(`
config: {log-outputs: TEXT, snapshot-count: 10000000000, pre-vote: false, max-wals: 0}
commonAnnotations: {text: TEXT}
podAnnotations: {text: TEXT, number: 12345678, switch: true}
service: {annotations: {"a.b/c": TEXT}}
monitoring: {podMonitor: {enabled: true}, alerts: {enabled: true, alertLabels: {text: TEXT}}}
backup: {to: URL}
restore: {from: URL}
`))
	env := o.env(members)
	url, _, _ := strings.Cut("s3://b/"+text, "\n")
	for i, c := range []struct{ got, want string }{
		{env["ETCD_LOG_OUTPUTS"], text},
		{env["ETCD_SNAPSHOT_COUNT"], "10000000000"},
		{env["ETCD_PRE_VOTE"], "false"},
		{env["ETCD_MAX_WALS"], "0"},
		{env["ETCD_BOOTSTRAP_FROM_BACKUP"], url},
		{o.env(backups)["QUOIN_BACKUP_TO"], url},
		{o[members].at("metadata", "annotations", "text").text(), text},
		{o.pod(members).at("metadata", "annotations", "text").text(), text},
		{o.pod(members).at("metadata", "annotations", "number").text(), "12345678"},
		{o.pod(members).at("metadata", "annotations", "switch").text(), "true"},
		{o["Service/quoin"].at("metadata", "annotations", "a.b/c").text(), text},
		{o["PrometheusRule/quoin"].at("spec", "groups", "0", "rules", "0", "labels", "text").text(), text},
	} {
		if c.got != c.want {
			t.Errorf("field %d is %q, want %q", i, c.got, c.want)
		}
	}
}
