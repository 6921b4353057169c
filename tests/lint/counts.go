package lint

import (
	"fmt"
	"go/ast"
	"go/scanner"
	"go/token"
	"slices"
	"strings"
)

// measure is a count that has a ceiling in ceilings.txt. Tests and generated files are never counted.
type measure struct {
	name    string
	count   func(product []*source) (int, error)
	release int    // the count of 0.3.0; a higher ceiling needs a reason
	slack   int    // how far the count may fall before the ceiling has to follow
	instead string // what to do in place of raising the ceiling
}

var measures = []measure{
	{"member-methods", memberMethods, 170, 0, "give the behaviour a type of its own, below cluster/internal"},
	{"port-methods", portMethods, 96, 0, "give the gateway that needs it a small interface of its own"},
	{"cluster-mutexes", clusterMutexes, 118, 0, "let an actor own the state"},
	{"json-messages", jsonMessages, 147, 0, "define the message in proto/peer/v1, and send it with actors.Protobuf"},
	{"cluster-root-lines", clusterRootLines, 8347, 100, "put the code into a package below cluster/internal"},
}

// productOf returns the files that are neither tests nor generated.
func productOf(all []*source) []*source {
	return slices.DeleteFunc(slices.Clone(all), func(s *source) bool { return s.test || s.generated })
}

// memberMethods counts the methods of cluster.Member, exported or not.
func memberMethods(product []*source) (n int, _ error) {
	for _, s := range product {
		for _, d := range s.file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Recv == nil || s.dir != "cluster" {
				continue
			}
			receiver := f.Recv.List[0].Type
			if pointer, ok := receiver.(*ast.StarExpr); ok {
				receiver = pointer.X
			}
			if identifier(receiver) == "Member" {
				n++
			}
		}
	}
	return n, nil
}

func identifier(e ast.Expr) string {
	if id, ok := e.(*ast.Ident); ok {
		return id.Name
	}
	return ""
}

// portMethods counts the methods of broker.Port, with those of the interfaces that it embeds.
func portMethods(product []*source) (int, error) {
	methods := make(map[string]bool)
	err := collectMethods(product, module+"/cluster/broker.Port", methods)
	return len(methods), err
}

// collectMethods adds the methods of an interface, which is named by its import path and its name.
func collectMethods(product []*source, name string, methods map[string]bool) error {
	s, declared := findInterface(product, name)
	if declared == nil {
		return fmt.Errorf("the module declares no interface %s, so its methods cannot be counted", name)
	}
	for _, field := range declared.Methods.List {
		if len(field.Names) > 0 {
			methods[field.Names[0].Name] = true
		} else if err := collectMethods(product, s.qualified(field.Type), methods); err != nil {
			return err
		}
	}
	return nil
}

func findInterface(product []*source, name string) (*source, *ast.InterfaceType) {
	for _, s := range product {
		if !strings.HasPrefix(name, module+"/"+s.dir+".") {
			continue
		}
		for n := range ast.Preorder(s.file) {
			if spec, ok := n.(*ast.TypeSpec); ok && s.qualified(spec.Name) == name {
				declared, _ := spec.Type.(*ast.InterfaceType)
				return s, declared
			}
		}
	}
	return nil, nil
}

// qualified returns the import path and the name of what an expression names, in the file's own package or in another.
func (s *source) qualified(e ast.Expr) string {
	if name := identifier(e); name != "" {
		return module + "/" + s.dir + "." + name
	}
	return s.selector(e)
}

// clusterMutexes counts the uses of sync.Mutex and sync.RWMutex in cluster and below it. `a, b sync.Mutex` counts twice.
func clusterMutexes(product []*source) (n int, _ error) {
	for _, s := range product {
		if !s.under("cluster") {
			continue
		}
		isMutex := func(n ast.Node) bool { return s.selector(n) == "sync.Mutex" || s.selector(n) == "sync.RWMutex" }
		for node := range ast.Preorder(s.file) {
			if isMutex(node) {
				n++
			} else if field, ok := node.(*ast.Field); ok && isMutex(field.Type) {
				n += max(len(field.Names)-1, 0)
			} else if variables, ok := node.(*ast.ValueSpec); ok && isMutex(variables.Type) {
				n += len(variables.Names) - 1
			}
		}
	}
	return n, nil
}

// jsonCodecs are the generic functions that make the codec of a JSON message.
var jsonCodecs = []string{
	module + "/actors/plain.Message", module + "/cluster/internal/relay.rare", module + "/cluster/internal/relay.rareRequest",
}

// jsonMessages counts the messages between nodes that travel as JSON: the codecs of jsonCodecs, the codecs that are written by hand
// in a file that imports encoding/json, and the fan-out reports.
func jsonMessages(product []*source) (n int, _ error) {
	for _, s := range product {
		if !s.under("actors", "cluster") {
			continue
		}
		for node := range ast.Preorder(s.file) {
			if isJSONMessage(s, node) {
				n++
			}
		}
	}
	return n, nil
}

func isJSONMessage(s *source, node ast.Node) bool {
	switch node := node.(type) {
	case *ast.IndexExpr:
		return slices.Contains(jsonCodecs, s.qualified(node.X))
	case *ast.KeyValueExpr: // Number: 91, in an actors.Codec
		_, numbered := node.Value.(*ast.BasicLit)
		return numbered && identifier(node.Key) == "Number" && s.imports["json"] != "" && s.imports["actors"] != ""
	case *ast.CallExpr: // fanout.Registry.Offer; the registry's own call of it is no report
		method, ok := node.Fun.(*ast.SelectorExpr)
		offers := ok && len(node.Args) == 2 && (method.Sel.Name == "Offer" || method.Sel.Name == "OfferWaiting")
		return offers && s.dir != "cluster/observe/fanout"
	}
	return false
}

// clusterRootLines counts the lines of the package cluster that are neither blank nor only a comment.
func clusterRootLines(product []*source) (n int, _ error) {
	for _, s := range product {
		if s.dir == "cluster" {
			n += codeLines(s.text)
		}
	}
	return n, nil
}

func codeLines(text string) int {
	file := token.NewFileSet().AddFile("", -1, len(text))
	var tokens scanner.Scanner
	tokens.Init(file, []byte(text), nil, 0)
	code := make(map[int]bool)
	for at, kind, literal := tokens.Scan(); kind != token.EOF; at, kind, literal = tokens.Scan() {
		if kind == token.SEMICOLON { // the scanner inserts one at the end of a line
			continue
		}
		for i := range strings.Count(literal, "\n") + 1 { // a raw string may span lines
			code[file.Line(at)+i] = true
		}
	}
	return len(code)
}
