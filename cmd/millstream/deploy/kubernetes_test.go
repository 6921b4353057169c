//go:build integration

package deploy_test

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/tests/harness"
)

// object has what these tests read of any kind of object.
type object struct {
	Kind       string
	Metadata   struct{ Name, Namespace string }
	StringData map[string]string `yaml:"stringData"`
	Spec       struct {
		Type       string
		ClusterIP  string `yaml:"clusterIP"`
		NotReady   bool   `yaml:"publishNotReadyAddresses"`
		Selector   map[string]any
		Replicas   int
		Service    string `yaml:"serviceName"`
		Management string `yaml:"podManagementPolicy"`
		Template   struct {
			Metadata struct{ Labels map[string]any }
			Spec     struct {
				Containers []podContainer
				Volumes    []struct {
					Name   string
					Secret map[string]string
				}
			}
		}
	}
}

type podContainer struct {
	Args []string
	Env  []struct {
		Name, Value string
		From        map[string]map[string]string `yaml:"valueFrom"`
	}
	Ports []struct {
		Name string
		Port int `yaml:"containerPort"`
	}
	Mounts []struct {
		Name string
		Path string `yaml:"mountPath"`
		Key  string `yaml:"subPath"`
	} `yaml:"volumeMounts"`
	Readiness probe `yaml:"readinessProbe"`
	Liveness  probe `yaml:"livenessProbe"`
}

type probe struct {
	Get struct{ Path, Port string } `yaml:"httpGet"`
}

// objects returns what gen prints, by "Kind/name".
func objects(t *testing.T, options string) map[string]object {
	t.Helper()
	all := map[string]object{}
	for _, text := range strings.Split(gen(t, "k8s "+options), "\n---\n")[1:] {
		var o object
		if err := yaml.Unmarshal([]byte(text), &o); err != nil {
			t.Fatal(err)
		}
		all[o.Kind+"/"+o.Metadata.Name] = o
	}
	return all
}

// pods does what Kubernetes does for a StatefulSet: names, variables and volumes.
func pods(t *testing.T, all map[string]object, set object) (out []container) {
	spec := set.Spec.Template.Spec
	for i := range set.Spec.Replicas {
		name := fmt.Sprint(set.Metadata.Name, "-", i)
		fields := map[string]string{
			"metadata.name": name, "metadata.namespace": set.Metadata.Namespace,
			"metadata.labels['topology.kubernetes.io/zone']": fmt.Sprint("zone-", i%3),
		}
		c := container{host: name + "." + set.Spec.Service + "." + set.Metadata.Namespace + ".svc", args: spec.Containers[0].Args}
		var earlier []string
		for _, v := range spec.Containers[0].Env {
			value := strings.NewReplacer(earlier...).Replace(v.Value) + fields[v.From["fieldRef"]["fieldPath"]]
			c.env, earlier = append(c.env, v.Name+"="+value), append(earlier, "$("+v.Name+")", value)
		}
		c.mounts = map[string]string{}
		for _, m := range spec.Containers[0].Mounts {
			if m.Key != "" { // one file of the Secret, in a folder that is mounted before
				save(t, c.mounts[filepath.Dir(m.Path)], filepath.Base(m.Path), all["Secret/"+set.Metadata.Name+"-security"].StringData[m.Key])
				continue
			}
			dir := t.TempDir()
			c.mounts[m.Path] = dir
			if err := os.Mkdir(filepath.Join(dir, "lost+found"), 0o700); err != nil { // as a new volume has
				t.Fatal(err)
			}
			for _, v := range spec.Volumes {
				for key, text := range all["Secret/"+v.Secret["secretName"]].StringData {
					if v.Name == m.Name {
						save(t, dir, key, text)
					}
				}
			}
		}
		out = append(out, c)
	}
	return out
}

// Goal: the StatefulSet founds a cluster, also with more nodes than it names to them, and its probes let that happen. Method: run
// the arguments and the environment of each pod, with ports of loopback for its addresses; the last pod comes first.
func TestKubernetesStartsACluster(t *testing.T) {
	t.Parallel()
	all := objects(t, "--name log --namespace 007 --members 4")
	set := all["StatefulSet/log"]
	headless := all["Service/"+set.Spec.Service].Spec
	if set.Spec.Management != "Parallel" || headless.ClusterIP != "None" || !headless.NotReady ||
		!maps.Equal(headless.Selector, set.Spec.Template.Metadata.Labels) {
		t.Fatalf("members would wait for each other for good: %+v, %+v", set, headless)
	}
	for name, o := range all {
		if o.Metadata.Namespace != "007" || o.Spec.Type != "" && o.Spec.Type != "ClusterIP" {
			t.Errorf("%s is in %q, of the type %q", name, o.Metadata.Namespace, o.Spec.Type)
		}
	}
	members, said := pods(t, all, set), set.Spec.Template.Spec.Containers[0]
	n := newNetwork(t, members, nil)
	passes := func(c container, p probe) bool {
		for _, port := range said.Ports {
			if port.Name == p.Get.Port {
				status, _ := get(n.at(c, fmt.Sprint("0.0.0.0:", port.Port)), p.Get.Path)
				return status == http.StatusOK
			}
		}
		return false
	}
	n.start(members[3])
	harness.Await(t, patience, func() bool { return passes(members[3], said.Liveness) }, "a member that waits for others is alive")
	if passes(members[3], said.Readiness) {
		t.Error("a member that waits for others is ready")
	}
	for _, c := range members[:3] {
		n.start(c)
	}
	for _, c := range members {
		harness.Await(t, patience, func() bool { return passes(c, said.Readiness) }, "%s is ready", c.host)
	}
	n.oneCluster(members)
	for host, want := range map[string]bool{"localhost:8080": true, "log.007.svc:8080": true, members[0].host: true,
		"evil.example:8080": false} {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.at(members[0], "0.0.0.0:8080")+"/api/v1/topics", nil)
		r.Host = host
		answer, err := http.DefaultClient.Do(r)
		if err != nil || (answer.StatusCode == http.StatusOK) != want {
			t.Fatalf("a request for %s: %v, %v", host, answer, err)
		}
		_ = answer.Body.Close()
	}
}

// Goal: with --secure the pods found a cluster of the files of `secure init`, in which zones are racks, the commands of kubectl
// exec work, and nobody gets in without authentication; clients outside are told the names of --external-domain. Method: as
// above, with the Secret that the printed comment says to make.
func TestKubernetesSecure(t *testing.T) {
	t.Parallel()
	all, dir := objects(t, "--namespace a --secure --external-domain kafka.example"), filepath.Join(t.TempDir(), "security")
	millstream(t, "", "secure", "init", dir)
	secret := object{StringData: map[string]string{}}
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		text, _ := os.ReadFile(filepath.Join(dir, f.Name())) // without it no node starts
		secret.StringData[f.Name()] = string(text)
	}
	all["Secret/millstream-security"] = secret
	members, published := pods(t, all, all["StatefulSet/millstream"]), map[string]string{}
	for i, c := range members {
		published[fmt.Sprintf("millstream-%d.kafka.example:9094", i)] = c.host + ":9094"
		if service := all[fmt.Sprint("Service/millstream-", i)].Spec; service.Type != "LoadBalancer" {
			t.Errorf("pod %d has the service %+v", i, service)
		}
	}
	n := newNetwork(t, members, published)
	for _, c := range members {
		n.start(c)
	}
	at, exec := n.at(members[0], "0.0.0.0:7070"), n.moved(members[0], members[0].mounted(t))
	harness.Await(t, patience, func() bool {
		_, _, err := try(t, exec, "", harness.Binary(t), "cluster", "health", "--addr", at)
		return err == nil
	}, "a cluster that is well")
	if listed := succeed(t, exec, "", harness.Binary(t), "cluster", "ls", "--addr", at); !strings.Contains(listed, "zone-2") {
		t.Errorf("the zones are no racks:\n%s", listed)
	}
	if _, _, err := try(t, bare, "", harness.Binary(t), "topic", "ls", "--addr", at, "--tls-ca", filepath.Join(dir, "ca.pem")); err == nil {
		t.Error("somebody gets in without a login")
	}
	trust, err := certs.Client(certs.ClientFiles{CA: filepath.Join(dir, "ca.pem")})
	if err != nil {
		t.Fatal(err)
	}
	admin := scram.Auth{User: "admin", Pass: strings.TrimSpace(secret.StringData["admin.password"])}.AsSha256Mechanism()
	outside, err := kgo.NewClient(kgo.SeedBrokers(n.at(members[0], "0.0.0.0:9094")), kgo.DialTLSConfig(trust), kgo.SASL(admin))
	if err != nil {
		t.Fatal(err)
	}
	defer outside.Close()
	brokers, err := kadm.NewClient(outside).ListBrokers(t.Context())
	for _, c := range members {
		if !slices.ContainsFunc(brokers, func(b kadm.BrokerDetail) bool { return fmt.Sprint(b.Host, ":", b.Port) == n.at(c, "0.0.0.0:9094") }) {
			t.Errorf("a client outside is told %v (%v)", brokers, err)
		}
	}
}

// Goal: a node alone starts, and a later print makes a cluster of it. Method: leave its pod as it is, and add the other two of
// three.
func TestKubernetesGrowsFromOne(t *testing.T) {
	t.Parallel()
	one, three := objects(t, "--namespace a --members 1"), objects(t, "--namespace a --secret millstream-link")
	const set = "StatefulSet/millstream"
	members := append(pods(t, one, one[set]), pods(t, one, three[set])[1:]...)
	n := newNetwork(t, members, nil)
	for _, added := range [][]container{members[:1], members[1:]} {
		for _, c := range added {
			n.start(c)
		}
		for _, c := range added {
			harness.Await(t, patience, func() bool {
				status, _ := get(n.at(c, "0.0.0.0:8080"), "/readyz")
				return status == http.StatusOK
			}, "%s is ready", c.host)
		}
	}
	n.oneCluster(members)
}

// Goal: each print has a secret of its own, and one that names a Secret has none and is the same each time. Method: print twice.
func TestKubernetesSecret(t *testing.T) {
	t.Parallel()
	if a, b := objects(t, "")["Secret/millstream-link"], objects(t, "")["Secret/millstream-link"]; maps.Equal(a.StringData, b.StringData) {
		t.Errorf("twice %v", a.StringData)
	}
	a := gen(t, "k8s --secret mine")
	if a != gen(t, "k8s --secret mine") || strings.Contains(a, "kind: Secret") || !strings.Contains(a, `secretName: "mine"`) {
		t.Error(a)
	}
}

// Goal: the objects have no field that Kubernetes does not know, and none of a wrong type. Method: kubernetes-validate, which has the
// schemas of its API; a misspelt field has to fail.
func TestKubernetesSchemas(t *testing.T) {
	t.Parallel()
	validate, dir := outside(t, "kubernetes-validate"), t.TempDir()
	usual := gen(t, "k8s")
	succeed(t, nil, "", validate, "--strict", save(t, dir, "usual.yaml", usual),
		save(t, dir, "secure.yaml", gen(t, "k8s --secure --external-domain kafka.example")),
		save(t, dir, "odd.yaml", gen(t, "k8s --name no --namespace 1 --image 1 --secret 1.0 --storage-class null --members 1")))
	wrong := save(t, dir, "wrong.yaml", strings.Replace(usual, "fsGroup:", "fsgroup:", 1))
	if _, _, err := try(t, nil, "", validate, "--strict", wrong); err == nil {
		t.Error("a misspelt field passes")
	}
}
