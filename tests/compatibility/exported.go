package compatibility

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// build is the public API of a checkout, as the compiler sees it.
type build struct {
	root      string
	public    Public
	packages  []*types.Package // in the order of Public.Packages
	names     []*name
	importer  types.Importer // of those packages and their dependencies
	positions *token.FileSet
}

// load reads the public API of the checkout in root. It builds what is not built yet, and needs no network.
func load(root string) (*build, error) {
	public, err := ReadPublic(root)
	if err != nil {
		return nil, err
	}
	files, err := exportFiles(root, public.Packages())
	if err != nil {
		return nil, err
	}
	b := &build{root: root, public: public, positions: token.NewFileSet()}
	b.importer = importer.ForCompiler(b.positions, "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
	for _, folder := range public.Packages() {
		pkg, err := b.importer.Import(module + folder)
		if err != nil {
			return nil, fmt.Errorf("read the API of %s: %w", folder, err)
		}
		b.packages = append(b.packages, pkg)
	}
	b.names = namesOf(public, b.packages)
	return b, nil
}

// position returns where something of this module is declared. The file is relative to the root, with or without -trimpath.
func (b *build) position(o types.Object) (file string, line int) {
	at := b.positions.Position(o.Pos())
	return folderOf(o.Pkg()) + "/" + filepath.Base(at.Filename), at.Line
}

// exportFiles returns the compiler's export data of the packages in folders and of their dependencies, by import path.
func exportFiles(root string, folders []string) (map[string]string, error) {
	args := []string{"list", "-export", "-deps", "-json=ImportPath,Export,Dir"}
	for _, f := range folders {
		args = append(args, "./"+f)
	}
	list := exec.Command("go", args...)
	list.Dir, list.Stderr = root, os.Stderr
	out, err := list.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := list.Start(); err != nil {
		return nil, fmt.Errorf("list packages: %w", err)
	}
	files := make(map[string]string)
	for d := json.NewDecoder(out); ; {
		var p struct{ ImportPath, Export, Dir string }
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, errors.Join(err, list.Wait())
		}
		files[p.ImportPath] = p.Export
		if strings.HasPrefix(p.ImportPath, module) {
			_, _ = os.ReadDir(p.Dir) // go test reuses a result until a file or a folder that the test itself has opened changes
		}
	}
	if err := list.Wait(); err != nil {
		return nil, fmt.Errorf("list packages: %w", err)
	}
	return files, nil
}
