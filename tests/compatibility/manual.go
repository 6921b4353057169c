package compatibility

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	fencedBlock  = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```$")
	codeSpan     = regexp.MustCompile("`([^`\n]+)`")
	heading      = regexp.MustCompile(`(?m)^#+ `)
	testFunction = regexp.MustCompile(`^(Test|Benchmark|Fuzz)`)
)

// manual is what users read: the README, docs, the programs of cmd/examples, and Example functions.
//
// Go code is type-checked, so only a use of the very declaration counts. Prose has to name a name with its package or its type.
type manual struct {
	build    *build
	sections []section
	blocks   []string            // the Go blocks of the pages
	examples map[string][]string // folder → the texts of its files with examples
}

// section is the code spans between two headings of a page, and those of the whole page.
type section struct{ spans, page []string }

func readManual(b *build) (*manual, error) {
	m := &manual{build: b, examples: make(map[string][]string)}
	tree := os.DirFS(b.root)
	err := fs.WalkDir(tree, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && file != "." && (entry.Name()[0] == '.' || entry.Name() == "testdata" || entry.Name() == "node_modules") {
			return fs.SkipDir
		}
		// compatibility.md lists every public type, which is no use of it.
		isPage := file == "README.md" || strings.HasPrefix(file, "docs/") && path.Ext(file) == ".md" && file != "docs/compatibility.md"
		isTest := strings.HasSuffix(file, "_test.go")
		isProgram := strings.HasPrefix(file, "cmd/examples/") && path.Ext(file) == ".go" && !isTest
		if !isPage && !isTest && !isProgram {
			return nil
		}
		text, err := fs.ReadFile(tree, file)
		if isPage {
			m.addPage(string(text))
		} else if isProgram || strings.Contains(string(text), "\nfunc Example") {
			m.examples[path.Dir(file)] = append(m.examples[path.Dir(file)], string(text))
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the manual: %w", err)
	}
	return m, nil
}

func (m *manual) addPage(text string) {
	for _, block := range fencedBlock.FindAllStringSubmatch(text, -1) {
		if block[1] == "go" {
			m.blocks = append(m.blocks, block[2])
		}
	}
	spansOf := func(prose string) (spans []string) {
		for _, span := range codeSpan.FindAllStringSubmatch(prose, -1) {
			spans = append(spans, span[1])
		}
		return spans
	}
	prose := fencedBlock.ReplaceAllString(text, "")
	page := spansOf(prose)
	for _, part := range heading.Split(prose, -1) {
		m.sections = append(m.sections, section{spansOf(part), page})
	}
}

// uses reports whether the manual or an example uses a name.
func (m *manual) uses(n *name) bool {
	hasWord := func(text string) bool { return strings.Contains(text, n.object.Name()) }
	for folder, texts := range m.examples {
		if slices.ContainsFunc(texts, hasWord) && m.refersTo(n.object, m.parseExamples(folder, texts)) {
			return true
		}
	}
	for _, block := range m.blocks {
		if hasWord(block) && m.refersTo(n.object, m.parseBlock(block, n)) {
			return true
		}
	}
	return m.describes(n)
}

// describes reports whether prose names a name. These count for client.Group.Close:
//
//	`client.Group.Close`   anywhere
//	`Group.Close`          on a page that has `client.Group`
//	`Close`                in a section that has `client.Group`, if Close is not the name of anything else in the API
func (m *manual) describes(n *name) bool {
	full := spelling(n)
	_, local, _ := strings.Cut(full, ".")
	owner := strings.TrimSuffix(full, "."+n.object.Name())
	hasFull, hasLocal, hasOwner, hasBare := naming(full), naming(local), naming(owner), naming(n.object.Name())
	return slices.ContainsFunc(m.sections, func(s section) bool {
		if n.owner == nil {
			return hasFull(s.spans)
		}
		return hasFull(s.spans) || hasLocal(s.spans) && hasOwner(s.page) || hasBare(s.spans) && hasOwner(s.spans) && m.isUnambiguous(n)
	})
}

// naming returns a test for spans that have a name, without a qualifier before it or more letters after it.
func naming(name string) func(spans []string) bool {
	pattern := regexp.MustCompile(`(^|[^\w.])` + regexp.QuoteMeta(name) + `\b`)
	return func(spans []string) bool { return slices.ContainsFunc(spans, pattern.MatchString) }
}

func (m *manual) isUnambiguous(n *name) bool {
	return !slices.ContainsFunc(m.build.names, func(other *name) bool {
		return other.object.Name() == n.object.Name() && other.object != n.object
	})
}

// parseExamples parses the example files of a folder, without their tests. A file within a public package gets that package as a dot
// import, so that its names are the compiled ones.
func (m *manual) parseExamples(folder string, texts []string) (files []*ast.File) {
	for _, text := range texts {
		file := m.parse(text)
		if file == nil {
			continue
		}
		if clause := "\npackage " + file.Name.Name + "\n"; file.Name.Name != "main" && !strings.HasSuffix(file.Name.Name, "_test") {
			file = m.parse(strings.Replace("\n"+text, clause, fmt.Sprintf("%simport . %q\n", clause, module+folder), 1))
		}
		file.Name.Name = "example" // a folder may have two test packages
		file.Decls = slices.DeleteFunc(file.Decls, func(d ast.Decl) bool {
			f, ok := d.(*ast.FuncDecl)
			return ok && testFunction.MatchString(f.Name.Name)
		})
		files = append(files, file)
	}
	return files
}

// parseBlock parses a Go block as a file, as declarations, or as statements. The latter two may use any public package by its name;
// where two have the same name, that of n wins.
func (m *manual) parseBlock(block string, n *name) []*ast.File {
	imports := make(map[string]string)
	for _, pkg := range m.build.packages {
		if imports[pkg.Name()] == "" || strings.HasPrefix(n.path, folderOf(pkg)+".") {
			imports[pkg.Name()] = fmt.Sprintf("import %q\n", pkg.Path())
		}
	}
	head := "package example\n" + strings.Join(slices.Sorted(maps.Values(imports)), "")
	for _, text := range []string{block, head + block, head + "func _() {\n" + block + "}"} {
		if file := m.parse(text); file != nil {
			return []*ast.File{file}
		}
	}
	return nil
}

// parse returns nil for a text that is no Go file.
func (m *manual) parse(text string) *ast.File {
	file, err := parser.ParseFile(m.build.positions, "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	return file
}

// refersTo reports whether an identifier of the files resolves to o. Type errors are expected: a block leaves out what surrounds it,
// and an example may import packages that are not loaded.
func (m *manual) refersTo(o types.Object, files []*ast.File) bool {
	info := &types.Info{Uses: make(map[*ast.Ident]types.Object)}
	config := types.Config{Importer: m.build.importer, Error: func(error) {}}
	_, _ = config.Check("example", m.build.positions, files, info)
	for _, used := range info.Uses {
		if origin(used) == o {
			return true
		}
	}
	return false
}
