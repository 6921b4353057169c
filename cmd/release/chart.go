package main

import (
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
)

const chartFolder = "cmd/release/chart/millstream"

func (r *release) chartName() string { return "millstream-" + r.version + ".tgz" }

// chart writes what `helm package --version V --app-version V` would, and the licence. It does not call helm, whose packages have the
// times of the build or of the checkout.
func (r *release) chart(w io.Writer) error {
	license, err := os.ReadFile(r.path("LICENSE"))
	if err != nil {
		return err
	}
	entries := []entry{{name: "millstream/LICENSE", mode: 0o644, content: license}}
	folder := os.DirFS(r.path(chartFolder))
	err = fs.WalkDir(folder, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := fs.ReadFile(folder, path)
		if err == nil && path == "Chart.yaml" {
			if content, err = chartVersion.set(content, r.version); err == nil {
				content, err = appVersion.set(content, r.version)
			}
		}
		entries = append(entries, entry{name: "millstream/" + path, mode: 0o644, content: content})
		return err
	})
	if err != nil {
		return err
	}
	z := gzip.NewWriter(w)
	return errors.Join(r.tar(z, entries), z.Close())
}
