package spec_test

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/tools/release/spec"
)

const root = "../../.."

func table(t *testing.T) *spec.Table {
	t.Helper()
	table, err := spec.ReadTable(root)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// Every command under src must be in the table.
func TestEveryProgramIsReleased(t *testing.T) {
	g := NewWithT(t)
	dirs, err := filepath.Glob(filepath.Join(root, "src", "*", "cmd", "*"))
	g.Expect(err).NotTo(HaveOccurred())
	var commands, listed []string
	for _, dir := range dirs {
		rel, err := filepath.Rel(root, dir)
		g.Expect(err).NotTo(HaveOccurred())
		commands = append(commands, "./"+filepath.ToSlash(rel))
	}
	for _, p := range table(t).Programs {
		listed = append(listed, p.Package)
	}
	g.Expect(listed).To(ConsistOf(commands))
}

func TestTheCanonicalCommand(t *testing.T) {
	g := NewWithT(t)
	r := &spec.Release{Table: *table(t), Version: "0.9.1", Commit: "c0ffee"}
	p := spec.Platform{OS: "windows", Arch: "amd64"}
	line := r.Shell(spec.Build{Platform: p, Programs: r.Programs, Out: "bin/", Jobs: 1})
	g.Expect(line).To(ContainSubstring("CGO_ENABLED=0 "))
	g.Expect(line).To(ContainSubstring("GOARCH=amd64 "))
	g.Expect(line).To(ContainSubstring("GOOS=windows "))
	g.Expect(line).To(HaveSuffix("go build -trimpath -buildvcs=false -p=1 '-ldflags=-s -w -buildid= " +
		"-X=quoin.dev/api/version.GitSHA=c0ffee -X=quoin.dev/api/version.Product=0.9.1' -o bin/ ./src/server/cmd/quoin ./src/ctl/cmd/quoinctl ./src/utl/cmd/quoinutl ./src/proxy/cmd/quoin-proxy ./src/backup/cmd/quoin-backup"))
	g.Expect(p.Binary("quoin")).To(Equal("quoin.exe"))

	debug := strings.Join(r.Args(spec.Build{Platform: p, Debug: true}), " ")
	g.Expect(debug).NotTo(ContainSubstring("-s -w"))
	g.Expect(debug).To(ContainSubstring("GitSHA=c0ffee"))
}

func TestOnlyUnixArchivesHaveTheLab(t *testing.T) {
	g := NewWithT(t)
	table := table(t)
	lab := ContainElement(HaveField("Name", "quoin-lab"))
	g.Expect(table.ProgramsFor(spec.Platform{OS: "linux", Arch: "s390x"})).To(And(lab, ContainElements(table.Programs)))
	g.Expect(table.ProgramsFor(spec.Platform{OS: "darwin", Arch: "arm64"})).To(lab)
	g.Expect(table.ProgramsFor(spec.Platform{OS: "windows", Arch: "amd64"})).To(Equal(table.Programs))
	g.Expect(table.Programs).NotTo(lab)
}

func TestSelect(t *testing.T) {
	g := NewWithT(t)
	g.Expect(table(t).Select("all")).To(HaveLen(8))
	g.Expect(table(t).Select("linux/s390x, linux/s390x,darwin/arm64")).To(Equal([]spec.Platform{{OS: "linux", Arch: "s390x"}, {OS: "darwin", Arch: "arm64"}}))
	g.Expect(table(t).Select("host")).To(Equal([]spec.Platform{{OS: runtime.GOOS, Arch: runtime.GOARCH}}))
	_, err := table(t).Select("plan9/amd64")
	g.Expect(err).To(MatchError(ContainSubstring(`"plan9/amd64" is not a platform of a release; there are linux/amd64`)))
}

// A misspelled setting must be an error, because it would otherwise be silently ignored.
func TestAMisspeltTableIsRefused(t *testing.T) {
	g := NewWithT(t)
	dir := t.TempDir()
	g.Expect(os.Mkdir(filepath.Join(dir, "release"), 0o755)).To(Succeed())
	g.Expect(os.WriteFile(filepath.Join(dir, "release", "table.json"), []byte(`{"enviroment": {}}`), 0o600)).To(Succeed())
	_, err := spec.ReadTable(dir)
	g.Expect(err).To(MatchError(ContainSubstring("enviroment")))
}

func TestNewOrigin(t *testing.T) {
	g := NewWithT(t)
	g.Expect(spec.NewOrigin("", "")).To(BeZero())
	g.Expect(spec.NewOrigin("https://git.test/Team/quoin.git/", "localhost:5000/Team/quoin")).
		To(Equal(spec.Origin{Source: "https://git.test/Team/quoin", Image: "localhost:5000/team/quoin"}))
	for _, source := range []string{"/", "git@git.test:team/quoin", "https://user:password@git.test/quoin", "https://git.test/it's"} {
		g.Expect(spec.NewOrigin(source, "")).Error().To(MatchError(ContainSubstring("not a repository URL")), source)
	}
	for _, image := range []string{"quoin", "/team/quoin", "registry.test/quoin:1.0"} {
		g.Expect(spec.NewOrigin("", image)).Error().To(MatchError(ContainSubstring("not an image repository")), image)
	}
}
