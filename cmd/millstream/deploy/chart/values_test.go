//go:build integration

package chart

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/millstream-io/millstream/tests/harness"
)

// combinations are the main combinations of values, by the name of a release.
func combinations(t *testing.T) map[string]string {
	everything, err := os.ReadFile("testdata/everything.yaml")
	check(t, err)
	return map[string]string{
		"defaults":   "",
		"least":      "{nodes: 1, scaleDownCheck: false, serviceAccount: {create: false}, networkPolicy: {enabled: false}}",
		"secure":     "{security: {enabled: true, certificateSecret: '3'}, image: {digest: 'sha256:" + strings.Repeat("0", 64) + "'}}",
		"stores":     "{objectStore: {url: 's3://a/b'}, backup: {url: 's3://a/c', interval: 1h}, s3: {credentialsSecret: s3}}",
		"monitored":  "{monitoring: {serviceMonitor: {enabled: true}, rules: {enabled: true}}}",
		"everything": string(everything),
	}
}

// Goal: helm finds no fault in the chart. Method: helm lint for each combination.
func TestLint(t *testing.T) {
	t.Parallel()
	for _, values := range combinations(t) {
		succeed(t, helm(t, "", values, "lint", "--strict", chart))
	}
}

// Goal: a value that is misspelt, would not work or would have no effect fails before anything is installed, and is named. Method:
// one of each.
func TestWrongValues(t *testing.T) {
	t.Parallel()
	for values, says := range map[string]string{
		"replicas: 5":                            "replicas",
		"backup: {intervall: 1h}":                "intervall",
		"security: {issuer: {nam: a}}":           "nam",
		"nodes: 2":                               "no safer than 1",
		"nodes: 0":                               "nodes",
		"name: a b":                              "name",
		"resources: {limits: {memory: 256Mi}}":   "512Mi",
		"resources: {limits: {memory: 2G}}":      "memory",
		"storage: {size: 100Mi}":                 "1024Mi",
		"external: {domain: kafka.example}":      "security.enabled",
		"security: {certificateSecret: a}":       "security.enabled",
		"backup: {interval: 1h}":                 "backup.url",
		"backup: {url: /var/lib/millstream/b}":   "volumeMounts",
		"restore: {url: 's3://a'}":               "needs backup.url",
		"restore: {id: a}":                       "restore.url",
		"settings: {link: {secret: a}}":          "linkSecret",
		"settings: {link_secret: a}":             "linkSecret",
		"settings: {s3_secret_access_key: a}":    "s3.credentialsSecret",
		"settings: {security_admin: a}":          "security.adminSecret",
		"settings: {secure.dir: /a}":             "is set already",
		"settings: {backup: {url: /tmp/b}}":      "value backup.url",
		"settings: {object_store.url: /tmp/t}":   "value objectStore.url",
		"settings: {data: /tmp}":                 "data is set already",
		"settings: {log.level: a, log_level: b}": "is set already",
		"settings: {security.admin: a}":          "security.adminSecret",
		"settings: {join: [a]}":                  "join",
		"settings: {'a: b': c}":                  "a: b",

		"backup: {url: 's3://a/b', keep: 24}":                                        "set backup.interval",
		"backup: {url: 's3://a/b', keepFor: 1h, interval: 0s}":                       "set backup.interval",
		"{backup: {url: 's3://a/b'}, settings: {backup: {keep: 24}}}":                "set backup.interval",
		"settings: {backup.interval: 1h}":                                            "set backup.url",
		"env: [{name: MILLSTREAM_BACKUP_INTERVAL, value: 1h}]":                       "set backup.url",
		"image: {repository: 'example.com/ms:1.2.3'}":                                "image.tag",
		"resources: {requests: {memory: 4Gi}}":                                       "(4Gi) is above resources.limits.memory (2Gi)",
		"resources: {requests: {memory: 2147483649}}":                                "is above resources.limits.memory",
		"resources: {requests: {memory: 2.2G}}":                                      "is above resources.limits.memory",
		"resources: {requests: {memory: 1GB}}":                                       "1GB is no quantity",
		"resources: {limits: {cpu: 0.25}}":                                           "(500m) is above resources.limits.cpu (0.25)",
		"serviceAccount: {create: false, annotations: {a: b}}":                       "needs serviceAccount.create",
		"settings: {kafka: {tls: {off: true}}}":                                      `"off" in quotes`,
		"settings: {http.listen: 'a:1'}":                                             "fixes addresses",
		"env: [{name: GOMEMLIMIT, value: 1GiB}]":                                     "resources.limits.memory",
		"volumes: [{name: tmp}]":                                                     "a volume tmp already",
		"volumes: [{name: data}]":                                                    "a volume data already",
		"volumes: [{name: link}]":                                                    "a volume link already",
		"volumes: [{name: a}, {name: a}]":                                            "a volume a already",
		"volumeMounts: [{name: a, mountPath: /a}]":                                   "no volume a",
		"{volumes: [{name: a}], volumeMounts: [{name: a, mountPath: /tmp/}]}":        "a mount at /tmp already",
		"env: [{name: MILLSTREAM_JOIN, value: a}]":                                   "MILLSTREAM_JOIN",
		"env: [{name: MILLSTREAM_BACKUP_URL, value: /tmp/b}]":                        "value backup.url",
		"env: [{name: MILLSTREAM_S3_SECRET_ACCESS_KEY, value: a}]":                   "s3.credentialsSecret",
		"security: {enabled: true, certificateSecret: a, issuer: {name: b}}":         "exclude each other",
		"podLabels: {app.kubernetes.io/name: a}":                                     "podLabels",
		"s3: {role: instance, credentialsSecret: a}":                                 "exclude each other",
		"{image: {tag: 0.3.0}, restore: {url: 's3://a'}}":                            "after 0.3.0",
		"{security: {enabled: true}, monitoring: {serviceMonitor: {enabled: true}}}": "credentialsSecret",
	} {
		if out, err := helm(t, "", values, "template", "a", chart).CombinedOutput(); err == nil || !strings.Contains(string(out), says) {
			t.Errorf("%s: %v: %.500s", values, err, out)
		}
	}
}

// Goal: the checks let pass what works. Method: the nearest right values to those of TestWrongValues.
func TestRightValues(t *testing.T) {
	t.Parallel()
	for values, renders := range map[string]string{
		"{backup: {url: 's3://a/b', keep: 24}, settings: {backup.interval: 1h}}": "MILLSTREAM_BACKUP_INTERVAL",
		"settings: {backup.interval: 0s, backup.keep: 0}":                        "MILLSTREAM_BACKUP_KEEP",
		"image: {repository: 'example.com:5000/ms', tag: 1.2.3}":                 `"example.com:5000/ms:1.2.3"`,
		"resources: {requests: {memory: 2048Mi, cpu: 700m}, limits: {cpu: 0.7}}": "2048Mi",
		"resources: {requests: {memory: 2.1G}}":                                  "2.1G",
		"resources: {requests: null}":                                            `"requests":{"memory":"2Gi"}`,
		`settings: {kafka: {tls: {"off": true}}}`:                                "MILLSTREAM_KAFKA_TLS_OFF",
		"volumeMounts: [{name: tmp, mountPath: /scratch}]":                       "/scratch",
	} {
		has(t, succeed(t, helm(t, "", values, "template", "a", chart)), renders)
	}
}

// Goal: null, which makes Helm delete a key, is the same as an empty default, or an error that names the key. Method: null for each key
// of values.yaml in turn, in a release that has every kind of object.
func TestNullValues(t *testing.T) {
	t.Parallel()
	const base = `{linkSecret: a, security: {enabled: true, adminSecret: a, issuer: {name: a}}, external: {domain: a.example},
  monitoring: {rules: {enabled: true}, serviceMonitor: {enabled: true, credentialsSecret: a}}}`
	text, err := os.ReadFile(chart + "/values.yaml")
	check(t, err)
	var defaults, given map[string]any
	check(t, yaml.Unmarshal(text, &defaults))
	check(t, yaml.Unmarshal([]byte(base), &given))
	want := succeed(t, helm(t, "", base, "template", "a", chart))
	for _, path := range paths(defaults) {
		_, named := object(given).get(path).(string)
		if named || strings.HasPrefix(path, "resources.requests") { // null removes these, as it should
			continue
		}
		out, err := helm(t, "", base, "template", "a", chart, "--set", path+"=null").CombinedOutput()
		missing := "missing property '" + path[strings.LastIndex(path, ".")+1:] + "'"
		if string(out) != want && (err == nil || !strings.Contains(string(out), missing)) {
			t.Errorf("%s: %v: %.500s", path, err, out)
		}
	}
}

// paths returns the keys of a tree at all levels, with dots.
func paths(tree map[string]any) (all []string) {
	for key, value := range tree {
		all = append(all, key)
		below, _ := value.(map[string]any)
		for _, path := range paths(below) {
			all = append(all, key+"."+path)
		}
	}
	return all
}

// Goal: a folder for backups is accepted only on a volume that outlasts a pod and its data. Method: kinds of volumes, and nested mounts.
func TestFolderLasts(t *testing.T) {
	t.Parallel()
	const shared = "{name: a, persistentVolumeClaim: {claimName: shared}}"
	for _, c := range []struct {
		volumes, mounts string
		lasts           bool
	}{
		{shared, "{name: a, mountPath: /var/lib/millstream/b/}", true},
		{"{name: a, nfs: {server: nfs.example, path: /}}", "{name: a, mountPath: /var/lib/millstream/b/c}", true},
		{shared, "{name: a, mountPath: /var/lib}", false},
		{shared + ", {name: b, emptyDir: {}}",
			"{name: b, mountPath: /var/lib/millstream/b/c}, {name: a, mountPath: /var/lib/millstream/b}", false},
		{"{name: a}", "{name: a, mountPath: /var/lib/millstream/b}", false},
		{"{name: a, ephemeral: {volumeClaimTemplate: {}}}", "{name: a, mountPath: /var/lib/millstream/b}", false},
		{"{name: a, persistentVolumeClaim: {claimName: data-a-0}}", "{name: a, mountPath: /var/lib/millstream/b}", false},
		{"", "{name: data, mountPath: /var/lib/millstream/b, subPath: b}", false},
		{"", "{name: tmp, mountPath: /var/lib/millstream/b}", false},
	} {
		values := "{backup: {url: /var/lib/millstream/b/c}, volumes: [" + c.volumes + "], volumeMounts: [" + c.mounts + "]}"
		out, err := helm(t, "", values, "template", "a", chart).CombinedOutput()
		if c.lasts && err != nil || !c.lasts && !strings.Contains(string(out), "backup.url is on no volume") {
			t.Errorf("%s: %v: %.500s", values, err, out)
		}
	}
}

// Goal: a value reaches the node as it was written. Method: what is special to YAML, Helm, Kubernetes or a shell, in each value that is
// free text; and a number that Helm holds as a float.
func TestValuesStayText(t *testing.T) {
	const text = "a\nb: c\n---\n\"'\\ #$(POD_NAME) $$ $HOME `id` {{ .Release.Name }} <ä> ,"
	values, err := json.Marshal(object{
		"settings": object{"oauth.audience": text, "tasks": object{"state_bytes": 1 << 30}}, "s3": object{"region": text},
		"restore": object{"url": "s3://a/$(POD_NAME)' #", "id": text, "exclude": []string{text}}, "podAnnotations": object{"note": text},
		"backup": object{"url": "s3://b"},
	})
	check(t, err)
	pod := render(t, "a", string(values))["StatefulSet/a"].at("spec.template")
	variables, args := process(pod.list("spec.initContainers")[0], func(source object) string { return field("a-0", source) })
	for _, pair := range [][2]string{
		{variables["MILLSTREAM_OAUTH_AUDIENCE"], text}, {variables["MILLSTREAM_S3_REGION"], text}, {pod.text("metadata.annotations.note"), text},
		{variables["MILLSTREAM_TASKS_STATE_BYTES"], "1073741824"},
		{args[2], "s3://a/$(POD_NAME)' #"}, {args[len(args)-2], "--id=" + text}, {args[len(args)-1], "--exclude=" + text},
	} {
		if pair[0] != pair[1] {
			t.Errorf("%q has become %q", pair[1], pair[0])
		}
	}
}

// Goal: a node knows every variable and option that the chart can set. Method: print the configuration with all values.
func TestNodeKnowsTheSettings(t *testing.T) {
	has(t, settingsOf(t, render(t, "a", combinations(t)["everything"])["StatefulSet/no"]),
		"rack: machine-0", "role: web-identity", "keep_for: 168h", "level: debug", "client_ca: /etc", "console.example", "0.0.0.0:5432")
}

// settingsOf returns the configuration of the first pod's node, as the node reads it.
func settingsOf(t *testing.T, set object) string {
	pod := set.text("metadata.name") + "-0"
	variables, args := process(set.list("spec.template.spec.containers")[0], func(source object) string { return field(pod, source) })
	cmd := exec.Command(harness.Binary(t), slices.Insert(args, 1, "print-config")...)
	cmd.Env = environment(variables)
	return strings.ReplaceAll(succeed(t, cmd), ", ", ",") + "GOMEMLIMIT: " + variables["GOMEMLIMIT"]
}

func environment(variables map[string]string) []string {
	pairs := []string{}
	for name, value := range variables {
		pairs = append(pairs, name+"="+value)
	}
	return pairs
}

// Goal: each option of gen k8s has a value of the chart with the same meaning and default. Method: for the same choices, the chart has
// each object of gen with all its fields, and the nodes read the same settings. The two differ in the files of certificates and secrets.
func TestAgreesWithGen(t *testing.T) {
	t.Parallel()
	cases := map[string]string{
		"--image millstream:1": "image: {tag: '1'}",
		"--image a.example/b:1 --name log --nodes 1 --storage 1Ti --storage-class fast --memory 3Gi --secret mine": `{name: log, nodes: 1,
  image: {repository: a.example/b, tag: '1'}, storage: {size: 1Ti, class: fast}, resources: {limits: {memory: 3Gi}}, linkSecret: mine}`,
		"--image millstream:1 --nodes 5 --secure --external-domain kafka.example": `{image: {tag: '1'}, nodes: 5, security: {enabled: true},
  external: {domain: kafka.example}, linkSecret: millstream-security}`,
	}
	gen := func(options string) string {
		return succeed(t, exec.Command(harness.Binary(t), strings.Fields("gen k8s --namespace "+namespace+" "+options)...))
	}
	compared := strings.Join(slices.Collect(maps.Keys(cases)), " ") + " --namespace --help --quiet "
	for _, option := range regexp.MustCompile(`(?m)^\s+(--[-a-z]+)`).FindAllStringSubmatch(gen("--help"), -1) {
		has(t, compared, option[1]+" ")
	}
	certificates := regexp.MustCompile(`(?m)^ *(secure|secure_dir|cert|key|admin|secret_file): .*$`)
	for options, values := range cases {
		ours := render(t, "millstream", values)
		for name, theirs := range parse(t, gen(options)) {
			delete(theirs, "stringData") // it is random
			if theirs.text("kind") == "StatefulSet" {
				a, b := settingsOf(t, theirs), settingsOf(t, ours[name])
				if certificates.ReplaceAllString(a, "") != certificates.ReplaceAllString(b, "") {
					t.Errorf("%s: gen's node has\n%s\nand the chart's\n%s", options, a, b)
				}
				dropSettings(theirs)
			}
			if path := lacks(map[string]any(ours[name]), map[string]any(theirs)); path != "" {
				t.Errorf("%s: the chart's %s differs at %s", options, name, path)
			}
		}
	}
	if lacks(map[string]any{"a": []any{1}}, map[string]any{"a": []any{2}}) == "" {
		t.Error("a difference is not found")
	}
}

// dropSettings removes from gen's StatefulSet what settingsOf compares, and the files of --secure.
func dropSettings(set object) {
	spec := set.at("spec.template.spec")
	container := spec.list("containers")[0]
	delete(container, "env")
	delete(container, "args")
	for key, holder := range map[string]object{"volumes": spec, "volumeMounts": container} {
		holder[key] = slices.DeleteFunc(holder[key].([]any), func(item any) bool {
			o := object(item.(map[string]any))
			return o.text("name") == "security" || o.text("subPath") != ""
		})
	}
}

// lacks returns the path of something in part that whole does not have, or "". The order of a list does not matter.
func lacks(whole, part any) string {
	switch part := part.(type) {
	case map[string]any:
		fields, _ := whole.(map[string]any)
		for key, value := range part {
			if path := lacks(fields[key], value); path != "" {
				return "." + key + path
			}
		}
	case []any:
		items, _ := whole.([]any)
		for _, want := range part {
			if !slices.ContainsFunc(items, func(item any) bool { return lacks(item, want) == "" }) {
				return "[]" + lacks(append(items, nil)[0], want)
			}
		}
	default:
		if whole != part {
			return " " + object{"gen": part, "chart": whole}.String()
		}
	}
	return ""
}
