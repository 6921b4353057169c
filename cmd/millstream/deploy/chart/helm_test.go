//go:build integration

package chart

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

func TestMain(m *testing.M) {
	defer harness.Remove()
	defer servers.StopAll()
	m.Run()
}

const (
	chart     = "../../../release/chart/millstream"
	namespace = "007" // YAML takes it for a number unless it is quoted
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func has(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

func save(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	check(t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

// helm returns a command that knows this kubeconfig alone, and nothing of the user who runs the tests. values is YAML, or empty.
func helm(t *testing.T, kubeconfig, values string, words ...string) *exec.Cmd {
	home := t.TempDir()
	config := save(t, home, "kubeconfig", kubeconfig)
	check(t, os.Chmod(config, 0o600))
	words = append(words, "--kubeconfig", config, "--namespace", namespace)
	if values != "" {
		words = append(words, "--values", save(t, home, "values.yaml", values))
	}
	cmd := exec.CommandContext(t.Context(), servers.Find(t, "helm"), words...)
	cmd.Env = []string{"HOME=" + home}
	return cmd
}

// succeed returns the standard output of a command that has to end well.
func succeed(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &errs)
	}
	return string(out)
}

// object is an object of Kubernetes, or a part of one.
type object map[string]any

// get returns the value at a path of keys with dots; nil if there is none.
func (o object) get(path string) (value any) {
	value = map[string]any(o)
	for key := range strings.SplitSeq(path, ".") {
		parent, _ := value.(map[string]any)
		value = parent[key]
	}
	return value
}

func (o object) at(path string) object {
	part, _ := o.get(path).(map[string]any)
	return part
}

func (o object) text(path string) string {
	if value := o.get(path); value != nil {
		return fmt.Sprint(value)
	}
	return ""
}

func (o object) list(path string) (all []object) {
	items, _ := o.get(path).([]any)
	for _, item := range items {
		all = append(all, item.(map[string]any))
	}
	return all
}

func (o object) String() string {
	text, _ := json.Marshal(o) // it has been read from JSON or YAML
	return string(text)
}

// parse returns the objects of a manifest by "Kind/name".
func parse(t *testing.T, manifest string) map[string]object {
	t.Helper()
	all := map[string]object{}
	for text := range strings.SplitSeq("\n"+manifest, "\n---\n") {
		var o map[string]any
		check(t, yaml.Unmarshal([]byte(text), &o))
		if o != nil {
			all[object(o).text("kind")+"/"+object(o).text("metadata.name")] = o
		}
	}
	return all
}

func render(t *testing.T, name, values string) map[string]object {
	t.Helper()
	return parse(t, succeed(t, helm(t, "", values, "template", name, chart)))
}

var reference = regexp.MustCompile(`\$\$|\$\([^)]*\)`)

// expand replaces $(NAME) and $$, as Kubernetes does in a container's variables and arguments.
func expand(text string, variables map[string]string) string {
	return reference.ReplaceAllStringFunc(text, func(found string) string {
		if found == "$$" {
			return "$"
		}
		if value, ok := variables[found[2:len(found)-1]]; ok {
			return value
		}
		return found
	})
}

// process returns the variables and the arguments of a container. from resolves a valueFrom.
func process(container object, from func(object) string) (variables map[string]string, args []string) {
	variables = map[string]string{}
	for _, v := range container.list("env") {
		value := expand(v.text("value"), variables)
		if source := v.at("valueFrom"); source != nil {
			value = from(source)
		}
		variables[v.text("name")] = value
	}
	for _, arg := range container.get("args").([]any) {
		args = append(args, expand(arg.(string), variables))
	}
	return variables, args
}

// field resolves a fieldRef of a pod. The last character of the pod's name also ends those of its zone and its machine.
func field(pod string, source object) string {
	return map[string]string{
		"metadata.name": pod, "metadata.namespace": namespace, "spec.nodeName": "machine-" + pod[len(pod)-1:],
		"metadata.labels['topology.kubernetes.io/zone']": "zone-" + pod[len(pod)-1:],
	}[source.text("fieldRef.fieldPath")]
}
