package main

import (
	"archive/zip"
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

const (
	// user is the UID that `millstream gen k8s` and `gen compose` run as.
	user = 65532
	data = "/var/lib/millstream"
)

// containerImage writes an image in the format of `docker save`. Run without arguments, its node requires TLS and authentication.
func (r *release) containerImage(w io.Writer, p program) error {
	base, err := r.base()
	if err != nil {
		return err
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: p.os, Architecture: p.arch, Created: v1.Time{Time: r.at}, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			Entrypoint: []string{"/usr/bin/millstream"}, Cmd: []string{"server", "--data", data, "--secure", "--listen", "0.0.0.0"},
			User: fmt.Sprint(user, ":", user), Env: []string{"PATH=/usr/bin", "HOME=" + data}, WorkingDir: data,
			Volumes:      map[string]struct{}{data: {}},
			ExposedPorts: map[string]struct{}{"9092/tcp": {}, "7070/tcp": {}, "4222/tcp": {}, "8080/tcp": {}},
			Labels: map[string]string{
				"org.opencontainers.image.title": "millstream", "org.opencontainers.image.description": summary,
				"org.opencontainers.image.version": r.version, "org.opencontainers.image.source": home,
				"org.opencontainers.image.licenses": "Apache-2.0",
			},
		},
	})
	if err != nil {
		return err
	}
	p.notices = r.notices(p.os+"/"+p.arch, "image")
	own := append(folders("usr/", "usr/bin/", "usr/share/", "usr/share/doc/", "usr/share/doc/millstream/"),
		entry{name: "usr/bin/millstream", mode: 0o755, content: p.binary})
	for _, entries := range [][]entry{base, append(own, p.licenses("usr/share/doc/millstream/")...)} {
		if image, err = r.layered(image, entries); err != nil {
			return err
		}
	}
	tag, err := name.NewTag(r.image + ":" + r.version)
	if err != nil {
		return err
	}
	return tarball.Write(tag, image, w)
}

func (r *release) layered(image v1.Image, entries []entry) (v1.Image, error) {
	var packed bytes.Buffer
	if err := r.tar(&packed, entries); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(packed.Bytes())), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	return mutate.Append(image, mutate.Addendum{Layer: layer, History: v1.History{Created: v1.Time{Time: r.at}}})
}

func folders(names ...string) (all []entry) {
	for _, n := range names {
		all = append(all, entry{name: n, mode: 0o755})
	}
	return all
}

// base returns the system files that the program needs: its account, writable directories, root CAs for connectors and token
// issuers, and time zones for windows and SQL.
func (r *release) base() ([]entry, error) {
	all := append(folders("etc/", "etc/ssl/", "etc/ssl/certs/", "usr/", "usr/share/", "var/", "var/lib/"),
		entry{name: "tmp/", mode: 0o1777},
		entry{name: data[1:] + "/", mode: 0o700, owner: user},
		entry{name: "etc/passwd", mode: 0o644, content: fmt.Appendf(nil, "root:x:0:0::/:\nmillstream:x:%d:%d::%s:\n", user, user, data)},
		entry{name: "etc/group", mode: 0o644, content: fmt.Appendf(nil, "root:x:0:\nmillstream:x:%d:\n", user)},
		entry{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, content: rootCAs()})
	zones, err := r.zones()
	return append(all, zones...), err
}

// rootCAs returns Mozilla's root CAs, as the Go team publishes them. CAs with constrained trust are left out, because a PEM
// file cannot express the constraints.
func rootCAs() (all []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			all = append(all, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return all
}

// zones returns the time zone files that ship with Go.
func (r *release) zones() (all []entry, err error) {
	goRoot, err := r.output("go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	z, err := zip.OpenReader(filepath.Join(goRoot, "lib", "time", "zoneinfo.zip"))
	if err != nil {
		return nil, fmt.Errorf("read the time zones of Go: %w", err)
	}
	defer func() { _ = z.Close() }()
	err = fs.WalkDir(z, ".", func(path string, d fs.DirEntry, err error) error {
		e := entry{name: filepath.ToSlash(filepath.Join("usr/share/zoneinfo", path)), mode: 0o644}
		switch {
		case err != nil:
		case d.IsDir():
			e.name, e.mode = e.name+"/", 0o755
		default:
			e.content, err = fs.ReadFile(z, path)
		}
		all = append(all, e)
		return err
	})
	return all, err
}
