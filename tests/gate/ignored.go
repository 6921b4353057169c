package main

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// ignoredFolders returns the folders that the go.mod in root hides from every pattern with dots, to keep go test ./... short.
func ignoredFolders(root string) (folders []string, _ error) {
	if _, err := os.Stat(filepath.Join(root, "go.mod")); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	text, err := output(root, "go", "mod", "edit", "-json")
	if err != nil {
		return nil, err
	}
	var module struct{ Ignore []struct{ Path string } }
	if err := json.Unmarshal([]byte(text), &module); err != nil {
		return nil, err
	}
	for _, ignored := range module.Ignore {
		folders = append(folders, ignored.Path)
	}
	return folders, nil
}

func isIgnored(dir string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return inFolder(dir, path.Clean(folder)+"/...") })
}

// withIgnored completes the package patterns of a module. The go command leaves ignored folders out of a pattern with dots, but takes
// a package that is named, so the result names each one that such a pattern covers.
func withIgnored(root string, t tags, patterns ...string) (complete []string, _ error) {
	folders, err := ignoredFolders(root)
	if err != nil {
		return nil, err
	}
	packages, err := packagesBelow(root, folders, t)
	if err != nil {
		return nil, err
	}
	for _, pattern := range patterns {
		top, hasDots := strings.CutSuffix(pattern, "/...")
		top = path.Clean(top)
		if !hasDots || !isIgnored(top, folders) { // otherwise it matches nothing
			complete = append(complete, pattern)
		}
		for _, dir := range packages {
			if hasDots && inFolder(dir, top+"/...") {
				complete = append(complete, "./"+dir)
			}
		}
	}
	return complete, nil
}

// packagesBelow lists the packages in some folders that belong to the module in root, and have a file to compile with these tags.
func packagesBelow(root string, folders []string, t tags) (packages []string, _ error) {
	visit := func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == "testdata" || hiddenFolder.MatchString(name) || moduleOf(root, name) != ".") {
			return fs.SkipDir
		}
		dir := path.Dir(name)
		if path.Ext(name) != ".go" || slices.Contains(packages, dir) {
			return nil
		}
		builds, err := buildsOf(filepath.Join(root, dir), d.Name())
		if slices.Contains(builds, t) {
			packages = append(packages, dir)
		}
		return err
	}
	for _, folder := range folders {
		if err := fs.WalkDir(os.DirFS(root), path.Clean(folder), visit); err != nil {
			return nil, err
		}
	}
	return packages, nil
}
