package lint

import (
	"go/ast"
	"go/token"
	"maps"
	"path"
	"slices"
	"strings"
)

const whyInternal = "a new package goes below an internal folder. If users import it, add it to tests/compatibility/public.txt; " +
	"if the import order forbids internal, add `new-package FOLDER NAME # reason` to ratchet.txt"

// newPackages finds the packages that any program could import, although they are neither public nor among the released folders.
// public has the lines of public.txt: folders, and types such as state.Entry.
func newPackages(all []*source, released, public []string) []finding {
	importable := make(map[string]string) // folder → package name
	for _, s := range all {
		if !s.test && s.file.Name.Name != "main" && declares(s) {
			importable[s.dir] = s.file.Name.Name
		}
	}
	var out []finding
	for _, dir := range slices.Sorted(maps.Keys(importable)) {
		isPublic := slices.ContainsFunc(public, func(entry string) bool { return strings.TrimSuffix(entry, path.Ext(entry)) == dir })
		isInternal := slices.Contains(strings.Split(dir, "/"), "internal")
		if !isPublic && !isInternal && !slices.Contains(released, dir) {
			out = append(out, finding{"new-package", dir, importable[dir], "is a new package outside an internal folder"})
		}
	}
	return out
}

// declares reports whether a file has more than comments and imports. A package of tests has only a doc.go beside them.
func declares(s *source) bool {
	return slices.ContainsFunc(s.file.Decls, func(d ast.Decl) bool {
		general, ok := d.(*ast.GenDecl)
		return !ok || general.Tok != token.IMPORT
	})
}
