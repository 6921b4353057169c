package main

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
)

// unitFile is what `millstream gen systemd` prints.
const unitFile = "cmd/millstream/deploy/millstream.service"

// debian writes the package. A version such as 1.2.3-rc.1 is 1.2.3~rc.1 in it, which comes before 1.2.3.
func (r *release) debian(w io.Writer, p program) error {
	own := func(name string) string { return r.path("cmd/release/debian/" + name) }
	content := func(from, to, kind string, mode int64) *files.Content {
		return &files.Content{Source: from, Destination: to, Type: kind, FileInfo: &files.ContentFileInfo{Mode: fs.FileMode(mode), MTime: r.at}}
	}
	contents := files.Contents{
		content(r.path(unitFile), "/usr/lib/systemd/system/millstream.service", files.TypeFile, 0o644),
		content(own("millstream.yaml"), "/etc/millstream/millstream.yaml", files.TypeConfig, 0o644),
	}
	for _, e := range []entry{
		{name: "/usr/bin/millstream", mode: 0o755, content: p.binary},
		{name: "/usr/share/doc/millstream/copyright", mode: 0o644, content: p.license},
		{name: "/usr/share/doc/millstream/" + noticesFile, mode: 0o644, content: p.notices},
	} {
		from := filepath.Join(r.work, filepath.Base(e.name))
		if err := os.WriteFile(from, e.content, 0o600); err != nil {
			return err
		}
		contents = append(contents, content(from, e.name, files.TypeFile, e.mode))
	}
	return deb.Default.Package(nfpm.WithDefaults(&nfpm.Info{
		Name: "millstream", Arch: p.arch, Version: r.version, Section: "net", Priority: "optional", Maintainer: r.maintainer,
		Homepage: home, MTime: r.at, DisableGlobbing: true,
		Description: summary + "\nOne program serves Kafka's protocol, NATS, gRPC and HTTP, alone or as a node\nof a cluster.",
		Overridables: nfpm.Overridables{
			Depends: []string{"passwd", "init-system-helpers"}, Recommends: []string{"ca-certificates", "tzdata"}, Contents: contents,
			Scripts: nfpm.Scripts{PostInstall: own("postinst"), PreRemove: own("prerm"), PostRemove: own("postrm")},
		},
	}), w)
}
