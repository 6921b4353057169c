package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// testFunc is a test, a fuzz target or an example, as the sources show it.
type testFunc struct {
	dir, name string
	module    string // the folder of its go.mod
	builds    []tags // with which its file is compiled
	marked    bool   // it begins with integration.Only
	slow      bool   // it begins with integration.Slow
}

func (f testFunc) builtWith(t tags) bool { return slices.Contains(f.builds, t) }

// runsWith reports whether the test is compiled with these tags, and gets past its first line.
func (f testFunc) runsWith(t tags) bool {
	skips := f.marked && t != allTags || f.slow && t == noTags
	return f.builtWith(t) && !skips
}

var (
	testName = regexp.MustCompile(`^(Test|Fuzz|Example)(\P{Ll}|$)`)
	// The pattern ./... leaves out folders whose names begin with a dot or an underscore.
	hiddenFolder = regexp.MustCompile(`(^|/)[._][^/]`)
)

// readTests finds the tests of all modules below root, whatever their build constraints are.
func readTests(root string) (tests []testFunc, err error) {
	ignored, err := ignoredFolders(root)
	if err != nil {
		return nil, err
	}
	err = parseSources(root, isTestFile, func(name string, file *ast.File) error {
		found, err := testsIn(root, name, file)
		for _, f := range found {
			if isIgnored(f.dir, ignored) { // go test ./... does not see it, and all other steps use withIgnored
				f.builds = slices.DeleteFunc(slices.Clone(f.builds), func(t tags) bool { return t == noTags })
			}
			tests = append(tests, f)
		}
		return err
	})
	return tests, err
}

func isTestFile(name string) bool { return strings.HasSuffix(name, "_test.go") }

func testsIn(root, name string, file *ast.File) (tests []testFunc, err error) {
	f := testFunc{dir: path.Dir(name), module: moduleOf(root, path.Dir(name))}
	if !hiddenFolder.MatchString(f.dir) {
		f.builds, err = buildsOf(filepath.Join(root, f.dir), path.Base(name))
	}
	for _, declaration := range file.Decls {
		if fn, ok := declaration.(*ast.FuncDecl); ok && isTest(fn) {
			f.name, f.marked, f.slow = fn.Name.Name, beginsWith(fn, "integration.Only"), beginsWith(fn, "integration.Slow")
			tests = append(tests, f)
		}
	}
	return tests, err
}

// parseSources visits the wanted Go files below root. Names are relative to root, with slashes.
func parseSources(root string, wanted func(name string) bool, visit func(name string, file *ast.File) error) error {
	return fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", "testdata", "node_modules"}, d.Name()) {
			return fs.SkipDir
		}
		if err != nil || d.IsDir() || !strings.HasSuffix(name, ".go") || !wanted(name) {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		return visit(name, file)
	})
}

func moduleOf(root, dir string) string {
	for ; dir != "."; dir = path.Dir(dir) {
		if _, err := os.Stat(filepath.Join(root, dir, "go.mod")); err == nil {
			break
		}
	}
	return dir
}

func isTest(fn *ast.FuncDecl) bool {
	return fn.Recv == nil && fn.Body != nil && fn.Name.Name != "TestMain" && testName.MatchString(fn.Name.Name)
}

// beginsWith reports whether the first statement of a function calls callee.
func beginsWith(fn *ast.FuncDecl, callee string) bool {
	if len(fn.Body.List) == 0 {
		return false
	}
	statement, ok := fn.Body.List[0].(*ast.ExprStmt)
	if !ok {
		return false
	}
	call, ok := statement.X.(*ast.CallExpr)
	return ok && types.ExprString(call.Fun) == callee
}
