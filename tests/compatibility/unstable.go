package compatibility

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// unstableMark begins a line in the doc comment of an unstable name, as "Deprecated:" does for an old one.
const unstableMark = "Unstable:"

// declaration identifies an identifier within a file. The compiler's positions have no columns.
type declaration struct {
	line int
	name string
}

// unstableNames returns the names whose doc comments mark them as unstable, and the members of such types.
func unstableNames(b *build) (map[*name]bool, error) {
	marks := make(map[string]map[declaration]bool) // by file
	marked := make(map[types.Object]bool)
	for _, n := range b.names {
		if !isOurs(n.object) {
			continue
		}
		file, line := b.position(n.object)
		if marks[file] == nil {
			var err error
			if marks[file], err = markedDeclarations(filepath.Join(b.root, file)); err != nil {
				return nil, fmt.Errorf("read the doc comment of %s: %w", n.path, err)
			}
		}
		marked[n.object] = marks[file][declaration{line, n.object.Name()}]
	}
	unstable := make(map[*name]bool)
	for _, n := range b.names {
		for outer := n; outer != nil; outer = outer.owner {
			unstable[n] = unstable[n] || marked[outer.object]
		}
	}
	return unstable, nil
}

func markedDeclarations(file string) (map[declaration]bool, error) {
	marked := make(map[declaration]bool)
	text, err := os.ReadFile(file)
	if err != nil || !bytes.Contains(text, []byte(unstableMark)) {
		return marked, err
	}
	positions := token.NewFileSet()
	parsed, err := parser.ParseFile(positions, file, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	mark := func(names []*ast.Ident, comments ...*ast.CommentGroup) {
		if slices.ContainsFunc(comments, hasUnstableMark) {
			for _, id := range names {
				marked[declaration{positions.Position(id.Pos()).Line, id.Name}] = true
			}
		}
	}
	for node := range ast.Preorder(parsed) {
		switch node := node.(type) {
		case *ast.FuncDecl:
			mark([]*ast.Ident{node.Name}, node.Doc)
		case *ast.Field:
			mark(fieldNames(node), node.Doc, node.Comment)
		case *ast.GenDecl: // the comment of a group is that of all its names
			for _, spec := range node.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					mark([]*ast.Ident{spec.Name}, node.Doc, spec.Doc, spec.Comment)
				case *ast.ValueSpec:
					mark(spec.Names, node.Doc, spec.Doc, spec.Comment)
				}
			}
		}
	}
	return marked, nil
}

// fieldNames returns the names of a field. That of an embedded field is among the identifiers of its type.
func fieldNames(f *ast.Field) []*ast.Ident {
	if len(f.Names) > 0 {
		return f.Names
	}
	var names []*ast.Ident
	for node := range ast.Preorder(f.Type) {
		if id, ok := node.(*ast.Ident); ok {
			names = append(names, id)
		}
	}
	return names
}

func hasUnstableMark(comment *ast.CommentGroup) bool {
	return strings.Contains("\n"+comment.Text(), "\n"+unstableMark)
}

// pinnedUnstable finds the unstable names that could not go away again without breaking a promised one.
func pinnedUnstable(names []*name, unstable map[*name]bool) (problems []string) {
	unstableTypes := make(map[types.Object]string)
	for _, n := range names {
		if unstable[n] && n.kind == "type" {
			unstableTypes[n.object] = n.path
		}
	}
	for _, n := range names {
		if unstable[n] {
			if isInterfaceMethod(n.object) && n.owner.kind == "type" && !unstable[n.owner] && isImplementable(n.owner.object.Type()) {
				problems = append(problems, fmt.Sprintf(
					"%s is unstable, but programs that implement %s need it: put it into an interface of its own", n.path, n.owner.path))
			}
			continue
		}
		for _, t := range n.mentions() {
			if path, ok := unstableTypes[t]; ok {
				problems = append(problems, fmt.Sprintf("%s is promised, but uses the unstable %s: mark both or neither", n.path, path))
			}
		}
	}
	return problems
}

// isImplementable reports whether t is an interface without unexported methods.
func isImplementable(t types.Type) bool {
	methods, ok := t.Underlying().(*types.Interface)
	return ok && !slices.ContainsFunc(slices.Collect(methods.Methods()), func(m *types.Func) bool { return !m.Exported() })
}
