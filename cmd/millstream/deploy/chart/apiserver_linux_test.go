//go:build integration

package chart

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// patience is for what another process does on a busy machine.
const patience = 2 * time.Minute

var scratch = flag.String("scratch", "", "set by a test for its run in namespaces: a folder with the binaries of its images")

// apart runs the calling test again with mounts, processes and a network of its own, which all end with it. There it returns true.
// images returns the binary of each image that the test's pods may name.
func apart(t *testing.T, images func() map[string]string) bool {
	if *scratch != "" && os.Getpid() == 1 {
		check(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
		check(t, unix.Mount("proc", "/proc", "proc", 0, ""))
		check(t, unix.Mount("tmpfs", "/run", "tmpfs", 0, "")) // for the names of network namespaces
		ip(t, "link set lo up")
		return true
	}
	t.Parallel()
	dir := t.TempDir()
	if images != nil {
		for image, binary := range images() {
			check(t, os.Symlink(binary, filepath.Join(dir, image)))
		}
	}
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=15m", "-scratch", dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET, Pdeathsig: unix.SIGKILL}
	out, err := cmd.CombinedOutput()
	switch {
	case errors.Is(err, syscall.EPERM):
		t.Skipf("namespaces need root: %v", err)
	case err != nil:
		t.Fatalf("%v\n%s", err, out)
	case strings.Contains(string(out), "--- SKIP"):
		t.Skipf("%s", out)
	}
	has(t, string(out), "--- PASS: "+t.Name())
	return false
}

func ip(t *testing.T, format string, args ...any) {
	t.Helper()
	succeed(t, exec.Command(servers.Find(t, "ip", "/usr/sbin"), strings.Fields(fmt.Sprintf(format, args...))...))
}

// apiServer is kube-apiserver with etcd, on the loopback of a test that runs apart. Its namespace admits only restricted pods.
type apiServer struct {
	t                 *testing.T
	client            *http.Client
	token, kubeconfig string
}

const (
	apiURL = "https://127.0.0.1:6443"
	core   = "/api/v1/namespaces/" + namespace
	sets   = "/apis/apps/v1/namespaces/" + namespace + "/statefulsets/"
	jobs   = "/apis/batch/v1/namespaces/" + namespace + "/jobs/"
)

func startAPIServer(t *testing.T) *apiServer {
	dir, a := t.TempDir(), &apiServer{t: t, token: rand.Text()}
	authority, err := certs.NewAuthority("Kubernetes")
	check(t, err)
	pair, err := authority.Server("127.0.0.1")
	check(t, err)
	ca, cert := save(t, dir, "ca.crt", string(authority.Pair().Cert)), save(t, dir, "tls.crt", string(pair.Cert))
	key := save(t, dir, "tls.key", string(pair.Key))
	const etcd = "http://127.0.0.1:2379"
	harness.LaunchProgram(t, exec.Command(servers.Find(t, "etcd"), "--data-dir", filepath.Join(dir, "etcd"),
		"--listen-client-urls", etcd, "--advertise-client-urls", etcd, "--listen-peer-urls", "http://127.0.0.1:2380"))
	server := harness.LaunchProgram(t, exec.Command(servers.Find(t, "kube-apiserver"), "--etcd-servers", etcd,
		"--bind-address=127.0.0.1", "--advertise-address="+bridgeIP, "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/16",
		"--tls-cert-file", cert, "--tls-private-key-file", key, "--token-auth-file", save(t, dir, "tokens", a.token+",test,1,system:masters\n"),
		"--service-account-issuer", apiURL, "--service-account-key-file", cert, "--service-account-signing-key-file", key))
	trust, err := certs.Client(certs.ClientFiles{CA: ca})
	check(t, err)
	a.client = &http.Client{Transport: &http.Transport{TLSClientConfig: trust}}
	a.kubeconfig = fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": [{"name": "test", "cluster": {"server": %q, "certificate-authority": %q}}],
		"users": [{"name": "test", "user": {"token": %q}}], "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}`,
		apiURL, ca, a.token)
	harness.Await(t, patience, func() bool {
		_, err := a.try(http.MethodGet, "/readyz", nil)
		return err == nil || !server.Running()
	}, "the API server is ready")
	a.create("/api/v1/namespaces", object{"metadata": object{
		"name": namespace, "labels": object{"pod-security.kubernetes.io/enforce": "restricted"},
	}})
	a.create(core+"/serviceaccounts", object{"metadata": object{"name": "default"}})
	a.defineResources()
	return a
}

func (a *apiServer) defineResources() {
	text, err := os.ReadFile("testdata/crds.yaml")
	check(a.t, err)
	for _, crd := range parse(a.t, string(text)) {
		a.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd)
		harness.Await(a.t, patience, func() bool {
			served, _ := a.try(http.MethodGet, "/apis/"+crd.text("spec.group")+"/v1", nil)
			return strings.Contains(served.String(), crd.text("spec.names.plural"))
		}, "%s is served", crd.text("metadata.name"))
	}
}

// try sends a request that fails for an unknown field. A patch is a merge patch.
func (a *apiServer) try(method, path string, body object) (response object, err error) {
	r, err := http.NewRequestWithContext(a.t.Context(), method, apiURL+path+"?fieldValidation=Strict", strings.NewReader(body.String()))
	if err != nil {
		return nil, err
	}
	r.Header = http.Header{"Authorization": {"Bearer " + a.token}, "Content-Type": {"application/json"}}
	if method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	answer, err := a.client.Do(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode >= http.StatusMultipleChoices {
		return nil, errors.Join(err, fmt.Errorf("%s %s: %s", method, path, text))
	}
	_ = json.Unmarshal(text, &response) // /readyz responds with a word
	return response, nil
}

func (a *apiServer) must(method, path string, body object) object {
	a.t.Helper()
	response, err := a.try(method, path, body)
	check(a.t, err)
	return response
}

func (a *apiServer) read(path string) object { return a.must(http.MethodGet, path, nil) }

func (a *apiServer) create(path string, o object) { a.must(http.MethodPost, path, o) }

// secret returns the value of a key that a Secret must have.
func (a *apiServer) secret(name, key string) string {
	a.t.Helper()
	encoded, ok := a.read(core + "/secrets/" + name).at("data")[key].(string)
	value, err := base64.StdEncoding.DecodeString(encoded)
	if !ok || err != nil {
		a.t.Fatalf("the Secret %s has no key %s: %v", name, key, err)
	}
	return string(value)
}

func (a *apiServer) createSecret(name string, values object) {
	a.create(core+"/secrets", object{"metadata": object{"name": name}, "stringData": values})
}

// createPod does what a controller does with a template. Only a pod gets all of the API server's validation and admission.
func (a *apiServer) createPod(name string, owner object) error {
	template := owner.at("spec.template")
	template.at("metadata")["name"] = name
	for _, claim := range owner.list("spec.volumeClaimTemplates") {
		volume := object{"name": claim.text("metadata.name"), "persistentVolumeClaim": object{"claimName": "data-" + name}}
		template.at("spec")["volumes"] = append(template.get("spec.volumes").([]any), volume)
	}
	_, err := a.try(http.MethodPost, core+"/pods", template)
	return err
}

// Goal: Kubernetes accepts the objects and the pods of the main combinations, in a namespace with the restricted policy, and an upgrade
// keeps the generated secrets. Method: install and upgrade each. A misspelt field and a pod with access to its machine have to fail.
func TestAPIServerAccepts(t *testing.T) {
	if !apart(t, nil) {
		return
	}
	a := startAPIServer(t)
	a.create("/apis/scheduling.k8s.io/v1/priorityclasses", object{"metadata": object{"name": "streaming"}, "value": 1})
	for release, values := range combinations(t) {
		has(t, succeed(t, helm(t, a.kubeconfig, values, "install", release, chart)), "cluster health")
		for _, o := range render(t, release, values) {
			switch name := o.text("metadata.name"); o.text("kind") {
			case "StatefulSet":
				check(t, a.createPod(name+"-0", a.read(sets+name)))
			case "Job":
				a.create(jobs, o)
				check(t, a.createPod(name, o))
			}
		}
		succeed(t, helm(t, a.kubeconfig, values, "upgrade", release, chart)) // a new value would not fit an immutable Secret
	}
	out, err := helm(t, a.kubeconfig, "tolerations: [{kee: a, operator: Exists}]", "install", "misspelt", chart).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "kee") {
		t.Errorf("a misspelt field: %v: %s", err, out)
	}
	succeed(t, helm(t, a.kubeconfig, "volumes: [{name: host, hostPath: {path: /mnt}}]", "install", "privileged", chart))
	has(t, fmt.Sprint(a.createPod("privileged-0", a.read(sets+"privileged"))), "violates PodSecurity")
}

// Goal: a restore fails where a cluster's data would make it do nothing. Method: ask for one in an installed release, for another in a
// restored one, and beside the volume of an uninstalled one. A volume that was made by hand is accepted.
func TestRestoreNeedsANewRelease(t *testing.T) {
	if !apart(t, nil) {
		return
	}
	a := startAPIServer(t)
	run := func(verb, release, id string) string {
		values := "{restore: {url: 's3://a', id: " + id + "}, backup: {url: 's3://b'}, upgrade: {allowUnready: true}}" // no pod exists
		out, _ := helm(t, a.kubeconfig, values, verb, release, chart).CombinedOutput()                                 // it tells the result
		return string(out)
	}
	for name, labels := range map[string]object{"data-left-1": {"app.kubernetes.io/instance": "left"}, "data-new-0": {}} {
		a.create(core+"/persistentvolumeclaims", object{
			"metadata": object{"name": name, "labels": labels},
			"spec":     object{"accessModes": []string{"ReadWriteOnce"}, "resources": object{"requests": object{"storage": "1Ti"}}},
		})
	}
	succeed(t, helm(t, a.kubeconfig, "", "install", "running", chart))
	has(t, run("upgrade", "running", "a"), "nothing would be restored", "remove the values under restore")
	has(t, run("install", "left", "a"), "data-left-1 is left")
	has(t, run("install", "new", "a"), "STATUS: deployed")
	has(t, run("upgrade", "new", "b"), "STATUS: deployed") // no pod has become ready
	a.must(http.MethodPatch, sets+"new/status", object{"status": object{"replicas": 3, "readyReplicas": 3}})
	has(t, run("upgrade", "new", "b"), "STATUS: deployed")
	has(t, run("upgrade", "new", "c"), "nothing would be restored")
}

// Goal: an upgrade fails if its rolling update would stop a pod while another is down, unless it is declared the repair. Method: be the
// kubelet, and report pods as ready or not.
func TestUpgradeNeedsReadyPods(t *testing.T) {
	if !apart(t, nil) {
		return
	}
	a := startAPIServer(t)
	succeed(t, helm(t, a.kubeconfig, "", "install", "log", chart))
	for i := range 3 {
		check(t, a.createPod(fmt.Sprint("log-", i), a.read(sets+"log")))
	}
	for _, c := range []struct{ ready, values, says string }{
		{"True True True", "", "STATUS: deployed"},
		{"False True True", "", "log-0 is not ready"},
		{"True False True", "nodes: 4", "log-1 is not ready"},
		{"False True True", "upgrade: {allowUnready: true}", "STATUS: deployed"},
		{"True True False", "", "STATUS: deployed"}, // the update begins with that pod
		{"False False False", "", "STATUS: deployed"},
	} {
		for i, ready := range strings.Fields(c.ready) {
			status := object{"conditions": []object{{"type": "Ready", "status": ready}}}
			a.must(http.MethodPatch, fmt.Sprint(core, "/pods/log-", i, "/status"), object{"status": status})
		}
		a.must(http.MethodPatch, sets+"log/status", object{"status": object{"replicas": 3, "readyReplicas": strings.Count(c.ready, "True")}})
		out, _ := helm(t, a.kubeconfig, c.values, "upgrade", "log", chart).CombinedOutput() // it tells the result
		has(t, string(out), c.says)
	}
}
