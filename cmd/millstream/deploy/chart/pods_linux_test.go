//go:build integration

package chart

// The tests' stand-in for the controllers, the kubelet and the network of Kubernetes. Each pod has a network namespace on a bridge, and
// finds the others through /etc/hosts. Each container has a root with only the binary of its image and its mounts. Nothing runs in the
// background: a pod goes on to its next container while the test waits for it.

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// bridgeIP is the test's own address among the pods.
const bridgeIP = "10.77.0.1"

type kubernetes struct {
	*apiServer
	ips   map[string]string // by the name of a pod
	hosts map[string]string // addresses by DNS name
	pods  map[string]*pod
}

type pod struct {
	name     string
	template object
	volumes  map[string]string // folders by name
	waiting  []object          // the containers that have not started, init containers first
	current  object            // the last container that has started, with its root and its process
	root     string
	process  *harness.Server
	log      string // of the init containers
}

func startKubernetes(t *testing.T) *kubernetes {
	ip(t, "link add bridge address 02:00:00:00:00:01 type bridge")
	ip(t, "address add %s/24 dev bridge", bridgeIP)
	ip(t, "link set bridge up")
	k := &kubernetes{apiServer: startAPIServer(t), ips: map[string]string{}, hosts: map[string]string{}, pods: map[string]*pod{}}
	t.Cleanup(func() {
		for _, p := range k.pods {
			if t.Failed() && p.process != nil {
				log := p.log + p.process.Log()
				t.Logf("the end of the log of %s:\n%s", p.name, log[max(0, len(log)-3000):])
			}
		}
	})
	return k
}

// connect gives a pod its network namespace, unless an earlier pod of that name has left one.
func (k *kubernetes) connect(name string) string {
	if n := len(k.ips) + 2; k.ips[name] == "" {
		k.ips[name] = fmt.Sprint("10.77.0.", n)
		ip(k.t, "netns add %s", name)
		ip(k.t, "link add pod%d type veth peer name card netns %s", n, name)
		ip(k.t, "link set pod%d master bridge up", n)
		ip(k.t, "-n %s address add %s/24 dev card", name, k.ips[name])
		ip(k.t, "-n %s link set card up", name)
		ip(k.t, "-n %s link set lo up", name)
	}
	return k.ips[name]
}

// publish gives the pods of a StatefulSet their DNS names, if its service would do so before they are ready.
func (k *kubernetes) publish(set object, pods []string) {
	service := k.read(core + "/services/" + set.text("spec.serviceName"))
	if service.text("spec.clusterIP") != "None" || service.text("spec.publishNotReadyAddresses") != "true" ||
		lacks(set.get("spec.template.metadata.labels"), service.get("spec.selector")) != "" {
		k.t.Fatalf("the pods get no names from %s", service)
	}
	for _, name := range pods {
		k.hosts[name+"."+set.text("spec.serviceName")+"."+namespace+".svc"] = k.connect(name)
	}
	var lines strings.Builder
	for host, address := range k.hosts {
		fmt.Fprintln(&lines, address, host)
	}
	save(k.t, *scratch, "hosts", lines.String())
}

// sync does what the controller of a StatefulSet does, and waits until the pods are ready: it deletes and creates pods at once, and
// replaces outdated ones in turn, from the last.
func (k *kubernetes) sync(name string) {
	k.t.Helper()
	set := k.read(sets + name)
	var names []string
	for i := range int(set.get("spec.replicas").(float64)) {
		names = append(names, fmt.Sprint(name, "-", i))
	}
	for i := len(names); k.pods[fmt.Sprint(name, "-", i)] != nil; i++ {
		k.deletePod(fmt.Sprint(name, "-", i))
	}
	k.publish(set, names)
	for _, name := range names {
		if k.pods[name] == nil {
			k.pods[name] = k.newPod(name, set.at("spec.template"))
		}
	}
	k.awaitReady(names)
	for _, name := range slices.Backward(names) {
		if k.pods[name].template.String() != set.at("spec.template").String() {
			k.deletePod(name)
			k.pods[name] = k.newPod(name, set.at("spec.template"))
			k.awaitReady(names)
		}
	}
}

func (k *kubernetes) deletePod(name string) {
	k.pods[name].process.Stop()
	delete(k.pods, name)
}

// claim is the folder of a pod's persistent volume.
func claim(pod string) string { return filepath.Join(*scratch, "data-"+pod) }

func (k *kubernetes) newPod(name string, template object) *pod {
	k.connect(name)
	p := &pod{name: name, template: template, volumes: map[string]string{"data": claim(name)}}
	p.waiting = append(template.list("spec.initContainers"), template.list("spec.containers")...)
	check(k.t, os.MkdirAll(filepath.Join(claim(name), "lost+found"), 0o700))
	for _, volume := range template.list("spec.volumes") {
		p.volumes[volume.text("name")] = k.folder()
	}
	for _, dir := range p.volumes {
		check(k.t, os.Chown(dir, 0, int(template.get("spec.securityContext.fsGroup").(float64))))
		check(k.t, os.Chmod(dir, os.ModeSetgid|0o770))
	}
	k.project(p)
	return p
}

func (k *kubernetes) folder() string {
	dir, err := os.MkdirTemp(*scratch, "")
	check(k.t, err)
	check(k.t, os.Chmod(dir, 0o755))
	return dir
}

// project writes the Secrets of a pod as the kubelet does: each file is a link through ..data, which an update replaces.
func (k *kubernetes) project(p *pod) {
	for _, volume := range p.template.list("spec.volumes") {
		secret, dir := volume.at("secret"), p.volumes[volume.text("name")]
		if secret == nil {
			continue
		}
		if secret.get("items") == nil {
			k.t.Fatalf("%s mounts whatever its Secret has", volume)
		}
		version, err := os.MkdirTemp(dir, "..")
		check(k.t, err)
		check(k.t, os.Chmod(version, os.ModeSetgid|0o755))
		for _, item := range secret.list("items") {
			path, value := item.text("path"), k.secret(secret.text("secretName"), item.text("key"))
			check(k.t, os.WriteFile(filepath.Join(version, path), []byte(value), os.FileMode(secret.get("defaultMode").(float64))))
			_ = os.Symlink("..data/"+path, filepath.Join(dir, path)) // it exists at an update
		}
		check(k.t, os.Symlink(filepath.Base(version), dir+"/..new"))
		check(k.t, os.Rename(dir+"/..new", dir+"/..data"))
	}
}

// nextContainer makes the root of a pod's next container, and returns its command.
func (k *kubernetes) nextContainer(p *pod) *exec.Cmd {
	p.current, p.waiting, p.root = p.waiting[0], p.waiting[1:], k.folder()
	files := map[string]string{"/usr/bin/millstream": p.current.text("image"), "/etc/hosts": "hosts"}
	for path, name := range files {
		check(k.t, os.MkdirAll(p.root+filepath.Dir(path), 0o755))
		check(k.t, unix.Mount(filepath.Join(*scratch, name), save(k.t, p.root, path, ""), "", unix.MS_BIND, ""))
	}
	bind := func(dir, path string) {
		check(k.t, os.MkdirAll(p.root+path, 0o755))
		check(k.t, unix.Mount(dir, p.root+path, "", unix.MS_BIND, ""))
	}
	bind("/proc", "/proc")
	for _, mount := range p.current.list("volumeMounts") {
		bind(p.volumes[mount.text("name")], mount.text("mountPath"))
		if mount.text("readOnly") == "true" {
			check(k.t, unix.Mount("", p.root+mount.text("mountPath"), "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))
		}
	}
	return k.command(p)
}

// command runs the current container of a pod; with words, it runs those there, as kubectl exec does.
func (k *kubernetes) command(p *pod, words ...string) *exec.Cmd {
	variables, args := process(p.current, func(source object) string {
		if secret := source.at("secretKeyRef"); secret != nil {
			return k.secret(secret.text("name"), secret.text("key"))
		}
		return field(p.name, source)
	})
	if len(words) > 0 {
		args = words
	}
	ids := p.template.at("spec.securityContext")
	cmd := exec.Command(servers.Find(k.t, "ip", "/usr/sbin"), slices.Concat([]string{"netns", "exec", p.name,
		servers.Find(k.t, "chroot", "/usr/sbin"), "--userspec=" + ids.text("runAsUser") + ":" + ids.text("runAsGroup"), p.root,
		"/usr/bin/millstream"}, args)...)
	cmd.Env = environment(variables)
	return cmd
}

// exec runs a command line of millstream in a pod, and returns its output.
func (k *kubernetes) exec(pod, input, line string) string {
	k.t.Helper()
	cmd := k.command(k.pods[pod], strings.Fields(line)...)
	cmd.Stdin = strings.NewReader(input)
	return succeed(k.t, cmd)
}

// awaitOutput repeats a command line until it succeeds with the text in its output.
func (k *kubernetes) awaitOutput(pod, line, text string) {
	k.t.Helper()
	var out []byte
	defer func() {
		if k.t.Failed() {
			k.t.Logf("%s: %s", line, out)
		}
	}()
	harness.Await(k.t, patience, func() bool {
		var err error
		out, err = k.command(k.pods[pod], strings.Fields(line)...).CombinedOutput()
		return err == nil && strings.Contains(string(out), text)
	}, "%s prints %q", line, text)
}

func (k *kubernetes) awaitReady(names []string) {
	k.t.Helper()
	harness.Await(k.t, patience, func() bool {
		ready := true
		for _, name := range names {
			p := k.pods[name]
			k.advance(p)
			ready = ready && len(p.waiting) == 0 && k.passes(p, "readinessProbe") && k.passes(p, "livenessProbe")
		}
		return ready
	}, "%v are ready", names)
}

// advance starts a pod's next container if the one before has ended well. Any other end fails the test.
func (k *kubernetes) advance(p *pod) {
	if p.process != nil {
		if p.process.Running() {
			return
		}
		if p.process.End() != 0 || len(p.waiting) == 0 {
			k.t.Fatalf("the container %s of %s has ended with %d", p.current.text("name"), p.name, p.process.End())
		}
		p.log += p.process.Log()
	}
	p.process = harness.LaunchProgram(k.t, k.nextContainer(p))
}

// failure replaces or adds a pod of a StatefulSet, whose first container has to fail. It returns what that has printed.
func (k *kubernetes) failure(set, name string) string {
	k.t.Helper()
	if k.pods[name] != nil {
		k.deletePod(name)
	}
	process := harness.LaunchProgram(k.t, k.nextContainer(k.newPod(name, k.read(sets+set).at("spec.template"))))
	harness.Await(k.t, patience, func() bool { return !process.Running() }, "the first container of %s ends", name)
	if process.End() == 0 {
		k.t.Fatalf("%s goes on: %s", name, process.Log())
	}
	return process.Log()
}

// address is that of a named port of a pod.
func (k *kubernetes) address(p *pod, name string) string {
	ports := p.current.list("ports")
	return k.ips[p.name] + ":" + ports[slices.IndexFunc(ports, func(o object) bool { return o.text("name") == name })].text("containerPort")
}

// prober verifies no certificate, as the kubelet does not.
var prober = &http.Client{
	Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
}

func (k *kubernetes) passes(p *pod, probe string) bool {
	get := p.current.at(probe + ".httpGet")
	response, err := prober.Get(get.text("scheme") + "://" + k.address(p, get.text("port")) + get.text("path"))
	return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
}

// helm runs a command, and meanwhile the jobs that it creates. It returns what helm and the jobs have printed.
func (k *kubernetes) helm(values string, words ...string) (printed string, err error) {
	cmd, done := helm(k.t, k.kubeconfig, values, words...), make(chan []byte, 1)
	go func() {
		var out []byte
		out, err = cmd.CombinedOutput()
		done <- out
	}()
	harness.Await(k.t, patience, func() bool {
		for _, job := range k.read(jobs).list("items") {
			if job.get("status.conditions") == nil {
				printed += k.runJob(job)
			}
		}
		return len(done) > 0
	}, "helm %v ends", words)
	out := <-done
	return printed + string(out), err
}

func (k *kubernetes) runJob(job object) string {
	name, now := job.text("metadata.name"), time.Now().UTC().Format(time.RFC3339)
	out, err := k.nextContainer(k.newPod(name, job.at("spec.template"))).CombinedOutput()
	status, conditions := object{"startTime": now, "succeeded": 1, "completionTime": now}, []string{"SuccessCriteriaMet", "Complete"}
	if err != nil {
		status, conditions = object{"startTime": now, "failed": 1}, []string{"FailureTarget", "Failed"}
	}
	status["conditions"] = []object{{"type": conditions[0], "status": "True"}, {"type": conditions[1], "status": "True"}}
	k.must(http.MethodPatch, jobs+name+"/status", object{"status": status})
	return string(out)
}

// deploy installs or upgrades a release, and waits for its pods.
func (k *kubernetes) deploy(release, values string) string {
	k.t.Helper()
	return k.change(release, values, "upgrade", "--install", release, chart)
}

// rollBack is deploy for the first revision of a release.
func (k *kubernetes) rollBack(release string) string {
	k.t.Helper()
	return k.change(release, "", "rollback", release, "1")
}

func (k *kubernetes) change(release, values string, words ...string) string {
	k.t.Helper()
	printed, err := k.helm(values, words...)
	if err != nil {
		k.t.Fatalf("helm %v: %v\n%s", words, err, printed)
	}
	k.sync(release)
	return printed
}
