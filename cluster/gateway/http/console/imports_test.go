package console

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	jsDoc        = regexp.MustCompile(`(?s)/\*\*.*?\*/`) // its imports are only types
	staticImport = regexp.MustCompile(`\b(?:from|import)\s*['"]\./([^'"]+)['"]`)
	anyImport    = regexp.MustCompile(`\b(?:from|import)[\s(]*['"]\./([^'"]+)['"]`)
)

func modules() map[string]string {
	all := map[string]string{}
	for name, f := range files() {
		if strings.HasSuffix(name, ".js") && !strings.HasPrefix(name, "lib/") {
			all[name] = string(f().plain)
		}
	}
	return all
}

// importGraph has the modules that each module imports.
type importGraph map[string][]string

func graphOf(sources map[string]string, imports *regexp.Regexp) importGraph {
	g := importGraph{}
	for name, source := range sources {
		for _, match := range imports.FindAllStringSubmatch(jsDoc.ReplaceAllString(source, ""), -1) {
			g[name] = append(g[name], match[1])
		}
	}
	return g
}

// reached lists what the roots import, directly or not, ascending.
func (g importGraph) reached(roots ...string) []string {
	seen := map[string]bool{}
	for ; len(roots) > 0; roots = roots[1:] {
		for _, name := range g[roots[0]] {
			if !seen[name] {
				seen[name], roots = true, append(roots, name)
			}
		}
	}
	return slices.Sorted(maps.Keys(seen))
}

func (g importGraph) inCycles() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(g)), func(name string) bool { return !slices.Contains(g.reached(name), name) })
}

// Goal: no module imports itself through others, and each import exists. Method: the graph of static and dynamic
// imports. The control has a cycle of each form of import, beside an import of types.
func TestImportsFormNoCycle(t *testing.T) {
	g := graphOf(modules(), anyImport)
	if cycle := g.inCycles(); len(cycle) > 0 {
		t.Errorf("these import each other: %q", cycle)
	}
	for _, name := range g.reached("main.js") {
		if files()[name] == nil {
			t.Errorf("%s is imported, but does not exist", name)
		}
	}
	control := graphOf(map[string]string{
		"a.js": "import {\n b,\n} from './b.js'; import './types.js';", "b.js": "await import('./c.js')", "c.js": `export * from "./a.js"`,
		"types.js": "/** @import {A} from './a.js' */",
	}, anyImport)
	if got := control.inCycles(); !slices.Equal(got, []string{"a.js", "b.js", "c.js"}) {
		t.Errorf("the control's cycle is %q", got)
	}
}

// Goal: the first page is drawn without a library. Method: its static imports; those of the editor are the control.
func TestFirstPageNeedsNoLibrary(t *testing.T) {
	g, isLibrary := graphOf(modules(), staticImport), func(name string) bool { return strings.HasPrefix(name, "lib/") }
	if first := g.reached("main.js", "flow.js"); slices.ContainsFunc(first, isLibrary) {
		t.Errorf("the first page imports %q", first)
	}
	if !slices.ContainsFunc(g.reached("code.js"), isLibrary) {
		t.Error("the editor's library is not found")
	}
}
