package main

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// Goal: a test that no step runs fails the gate. Method: the tests in the sources of all modules, against the tags and patterns of
// all steps. Each control lacks one step.
func TestEveryTestHasASuite(t *testing.T) {
	t.Parallel()
	sources := readTree(t, "../..")
	steps := slices.Concat(allChecks(&sizes{}), allSuites(&sizes{}))
	if missed := sources.notRunBy(steps); len(missed) > 0 {
		t.Fatalf("no step runs these; check their build constraints and file names, or add them to a suite in tests/gate:\n%s",
			strings.Join(missed, "\n"))
	}
	for _, name := range []string{"test", "node", "slow/engine", "faults/bits", "connectors/redis", "foreign/go", "browser/costs"} {
		without := slices.DeleteFunc(slices.Clone(steps), func(s step) bool { return s.name == name })
		if len(sources.notRunBy(without)) == 0 {
			t.Errorf("nothing is missed without %s", name)
		}
	}
}

// Goal: each way of keeping a test out of go test ./... is found, and only the right step covers it. Method: a tree with one test for
// each way, and more and more steps.
func TestHiddenTestsAreFound(t *testing.T) {
	t.Parallel()
	file := func(constraint, declarations string) string {
		if constraint != "" {
			constraint = "// A comment.\n\n//go:build " + constraint + "\n\n"
		}
		return constraint + "package p\nimport (\n\"" + module + "tests/integration\"\nfar \"" + module + "tests/helper\"\n)\n" + declarations
	}
	root := t.TempDir()
	writeFiles(t, root, map[string]string{
		"p/plain_test.go":      file("", "func TestPlain(t *testing.T) { far.Harmless() }\nfunc TestMain(m *testing.M) {}\nfunc Testify() {}"),
		"p/node_test.go":       file("node || integration", "func TestNode(t *testing.T) {}"),
		"p/suite_test.go":      file("integration && linux", "func FuzzSuite(*testing.F) {}"),
		"p/unknown_test.go":    file("someday", "func TestUnknownTag(t *testing.T) {}"),
		"p/both_test.go":       file("integration && someday", "func TestAlsoUnknownTag(t *testing.T) {}"),
		"p/negated_test.go":    file("integration && !node", "func TestNegatedTag(t *testing.T) {}"),
		"p/of_windows_test.go": file("", "func ExampleWindows() {}"),
		"_old/old_test.go":     file("", "func TestHiddenFolder(t *testing.T) {}"),
		"other/go.mod":         "module other\n",
		"other/q/q_test.go":    file("", "func TestOtherModule(t *testing.T) {}"),
		"tests/helper/helper.go": file("", `func Harmless() {}
			func Start(t testing.TB) { find(t) }
			func find(t testing.TB) { integration.Only(t) }
			func (Server) Restart(t testing.TB) { find(t) }`),
		"p/only_test.go": file("", `func TestFirst(t *testing.T) { integration.Only(t) }
			func TestSlow(t *testing.T) { integration.Slow(t) }
			func TestSlowLater(t *testing.T) { t.Parallel(); integration.Slow(t) }
			func TestLater(t *testing.T) { t.Parallel(); integration.Only(t) }
			func TestSubtest(t *testing.T) { t.Run("a", func(t *testing.T) { integration.Only(t) }) }
			func TestHelper(t *testing.T) { far.Start(t) }
			func TestMethod(t *testing.T) { server().Restart(t) }
			var table = []func(testing.TB){far.Start}
			func TestTable(t *testing.T) { table[0](t) }`),
	})
	sources := readTree(t, root)
	var steps []step
	missed := sources.notRunBy(nil)
	for _, tt := range []struct {
		run    goTest
		covers string
	}{
		{underRace(goTest{packages: "./..."}), ""},
		{goTest{packages: "./...", tags: noTags}, "p TestPlain"},
		{goTest{packages: "./...", tags: nodeTag, onlyAdded: true}, "p TestNode, p TestSlow"},
		{goTest{packages: "./p", onlyMarked: true}, "p TestFirst"},
		{goTest{packages: "./p", run: "^Fuzz"}, "p FuzzSuite"},
		{goTest{packages: "./...", skip: "Table"}, "p TestHelper, p TestLater, p TestMethod, p TestSlowLater, p TestSubtest"},
		{goTest{packages: "./..."}, "p TestTable"},
		{goTest{dir: "other", packages: "./..."}, "other/q TestOtherModule"},
	} {
		steps = append(steps, step{tests: []goTest{tt.run}})
		left := sources.notRunBy(steps)
		covered := slices.DeleteFunc(missed, func(name string) bool { return slices.Contains(left, name) })
		if got := strings.Join(covered, ", "); got != tt.covers {
			t.Errorf("%+v covers %q, want %q", tt.run, got, tt.covers)
		}
		missed = left
	}
	const never = "_old TestHiddenFolder, p ExampleWindows, p TestAlsoUnknownTag, p TestNegatedTag, p TestUnknownTag"
	if got := strings.Join(missed, ", "); got != never {
		t.Errorf("no step runs %q, want %q", got, never)
	}
}

// Goal: the step node runs each test that its tag adds, and none that the step test has run. Method: a name that is tagged in one
// package and untagged in another.
func TestNodeStepRunsNothingTwice(t *testing.T) {
	plain, tagged := []tags{allTags, nodeTag, noTags}, []tags{allTags, nodeTag}
	test := func(dir, name string, builds []tags) testFunc {
		return testFunc{dir: dir, name: name, module: ".", builds: builds}
	}
	runs, err := goTest{packages: "./...", tags: nodeTag, onlyAdded: true}.narrow([]testFunc{
		test("a", "TestSame", tagged), test("b", "TestSame", plain), test("b", "TestB", tagged),
		test("c", "TestC", tagged), test("c", "TestUnit", plain), test("d", "TestC", plain),
	})
	var got []string
	for _, run := range runs {
		got = append(got, run.packages+" "+run.run)
	}
	if want := []string{"./a ./c ^(TestSame|TestC)$", "./b ^(TestB)$"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("runs %q, %v; want %q", got, err, want)
	}
}

// tree is the tests below a folder.
type tree struct {
	tests []testFunc
	// These have what may call integration.Only, and integration.Slow. Such a test may skip, in whole or in part, without their tags.
	reachesOnly, reachesSlow map[symbol]bool
}

func readTree(t *testing.T, root string) tree {
	t.Helper()
	tests, err := readTests(root)
	if err != nil {
		t.Fatal(err)
	}
	graph := useGraph{}
	mayReachMarkers := func(name string) bool { return isTestFile(name) || isForTests(name) }
	err = parseSources(root, mayReachMarkers, func(name string, file *ast.File) error {
		graph.add(name, file)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	const markers = "tests/integration"
	return tree{tests, graph.reaching(symbol{dir: markers, name: "Only"}), graph.reaching(symbol{dir: markers, name: "Slow"})}
}

func (f testFunc) symbol() symbol { return symbol{dir: f.dir, name: f.name, inTest: true} }

// notRunBy names the tests that none of the steps runs, sorted. The race detector does not count: it runs with -short.
func (tr tree) notRunBy(steps []step) (names []string) {
	covered := map[symbol]bool{}
	for _, s := range steps {
		for _, run := range s.tests {
			if slices.Contains(run.flags, "-race") {
				continue
			}
			for _, f := range run.selection(tr.tests) {
				test := f.symbol()
				maySkip := tr.reachesOnly[test] && run.tags != allTags || tr.reachesSlow[test] && run.tags == noTags
				covered[test] = covered[test] || !maySkip
			}
		}
	}
	for _, f := range tr.tests {
		if !covered[f.symbol()] {
			names = append(names, f.dir+" "+f.name)
		}
	}
	slices.Sort(names)
	return names
}
