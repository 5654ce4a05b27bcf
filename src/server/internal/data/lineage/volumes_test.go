package lineage

import "testing"

func TestUnmounted(t *testing.T) {
	for name, c := range map[string]struct {
		fileSystem, volume string
		want               bool
	}{
		"the root file system":     {fileSystem: "/", volume: "/var/lib/etcd", want: true},
		"a separate /var":          {fileSystem: "/var", volume: "/var/lib/etcd", want: true},
		"a replaced volume":        {fileSystem: "/var/lib/etcd", volume: "/var/lib/etcd"},
		"no volume before or now":  {fileSystem: "/", volume: "/"},
		"a first volume":           {fileSystem: "/var/lib/etcd", volume: "/"},
		"a volume elsewhere":       {fileSystem: "/mnt/new", volume: "/mnt/old"},
		"a volume of similar name": {fileSystem: "/data", volume: "/data2"},
		"unknown now":              {volume: "/var/lib/etcd"},
		"unknown before":           {fileSystem: "/"},
	} {
		if err := (Volumes{Data: c.fileSystem}).CheckMounted(Volumes{Data: c.volume}); (err != nil) != c.want {
			t.Errorf("%s, for the data: got %v", name, err)
		}
		if err := (Volumes{WAL: c.fileSystem}).CheckMounted(Volumes{WAL: c.volume}); (err != nil) != c.want {
			t.Errorf("%s, for the WAL: got %v", name, err)
		}
	}
}
