package main

import (
	"go/ast"
	"path"
	"strconv"
	"strings"
)

// symbol is a function, a variable or a method of the package in dir. Methods of one name are one symbol, whatever their types.
type symbol struct {
	dir, name string
	method    bool
	inTest    bool // declared in a _test.go file
}

// useGraph has, for each symbol, the symbols whose code mentions it. It is made without types, so x.Name stands for every method Name
// of the file's own package and of those that the file imports.
type useGraph map[symbol][]symbol

// reaching returns the target, and the symbols that use it directly or through others.
func (g useGraph) reaching(target symbol) map[symbol]bool {
	reached := map[symbol]bool{}
	for queue := []symbol{target}; len(queue) > 0; queue = queue[1:] {
		if s := queue[0]; !reached[s] {
			reached[s] = true
			queue = append(queue, g[s]...)
		}
	}
	return reached
}

// add notes the uses in a file, whose name is relative to the top of the checkout.
func (g useGraph) add(name string, file *ast.File) {
	imported := importedFolders(file)
	dir, inTest := path.Dir(name), isTestFile(name)
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Body != nil {
				g.addCode(symbol{dir, n.Name.Name, n.Recv != nil, inTest}, n.Body, imported)
			}
			return false
		case *ast.ValueSpec:
			for _, variable := range n.Names {
				g.addCode(symbol{dir, variable.Name, false, inTest}, n, imported)
			}
			return false
		}
		return true
	})
}

func (g useGraph) addCode(user symbol, code ast.Node, imported map[string]string) {
	uses := map[symbol]bool{}
	useOwn := func(name string, method bool) {
		uses[symbol{user.dir, name, method, false}] = true
		uses[symbol{user.dir, name, method, user.inTest}] = true // only tests see what test files declare
	}
	ast.Inspect(code, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			if left, ok := n.X.(*ast.Ident); ok && imported[left.Name] != "" {
				uses[symbol{dir: imported[left.Name], name: n.Sel.Name}] = true
			}
			useOwn(n.Sel.Name, true)
			for _, dir := range imported {
				uses[symbol{dir: dir, name: n.Sel.Name, method: true}] = true
			}
		case *ast.Ident:
			useOwn(n.Name, false)
		}
		return true
	})
	for used := range uses {
		g[used] = append(g[used], user)
	}
}

// isForTests reports whether a file or folder lies where code may import tests/integration. By the order of imports (tests/lint), only
// test files may do so elsewhere.
func isForTests(name string) bool {
	return inFolder(name, "tests/...") || inFolder(name, "benchmarks/...")
}

// importedFolders returns the packages for tests that a file imports, by their names in that file.
func importedFolders(file *ast.File) map[string]string {
	folders := map[string]string{}
	for _, spec := range file.Imports {
		importPath, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
		name := path.Base(importPath)
		if spec.Name != nil {
			name = spec.Name.Name
		}
		if dir, own := strings.CutPrefix(importPath, module); own && isForTests(dir) {
			folders[name] = dir
		}
	}
	return folders
}
