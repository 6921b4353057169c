//go:build integration

package chart

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// thisImage returns, for apart, this build under the name that the chart has for it.
func thisImage(t *testing.T) func() map[string]string {
	return func() map[string]string {
		return map[string]string{render(t, "a", "")["StatefulSet/a"].list("spec.template.spec.containers")[0].text("image"): harness.Binary(t)}
	}
}

// nodeOf returns the id of a pod's node.
func (k *kubernetes) nodeOf(pod string) string {
	var nodes []object
	check(k.t, json.Unmarshal([]byte(k.exec(pod, "", "cluster ls --output json")), &nodes))
	for _, node := range nodes {
		if strings.HasPrefix(node.text("link"), pod+".") {
			return node.text("id")
		}
	}
	k.t.Fatalf("%s is not among %v", pod, nodes)
	return ""
}

// Goal: the pods form a cluster with racks and the PostgreSQL listener, and it grows. Neither an upgrade nor a rollback deletes a pod
// until its node is removed, or while the cluster cannot be asked; other upgrades need no cluster. Method: go from three nodes to four,
// and try to go back.
func TestScale(t *testing.T) {
	if !apart(t, thisImage(t)) {
		return
	}
	k := startKubernetes(t)
	const three, four = "{postgres: {enabled: true}}", "{postgres: {enabled: true}, nodes: 4}"
	k.deploy("log", three)
	k.exec("log-0", "", "topic create lines --partitions 4 --replicas 3 --timeout 1m")
	k.exec("log-1", "hello\n", "produce lines")
	sql, err := pgx.Connect(t.Context(), "postgres://a@"+k.address(k.pods["log-2"], "postgres")+"/a?sslmode=disable")
	check(t, err)
	check(t, sql.Ping(t.Context()))
	check(t, sql.Close(t.Context()))
	k.deploy("log", four)
	has(t, k.exec("log-3", "", "cluster ls"), "zone-0", "zone-3", "log-3.log-members.007.svc:9092")

	remove := "cluster remove " + k.nodeOf("log-3") + " --wait"
	refuses := func(says, values string, words ...string) {
		t.Helper()
		printed, err := k.helm(values, words...)
		if has(t, printed, says); err == nil || k.read(sets+"log").text("spec.replicas") != "4" {
			t.Fatalf("helm %v has scaled down: %v\n%s", words, err, printed)
		}
	}
	refuses(remove, three, "upgrade", "log", chart)
	refuses(remove, "", "rollback", "log", "1")
	k.change("log", "", "rollback", "log", "2") // helm has left the release pending, and this ends that
	for name := range k.pods {
		k.pods[name].process.Kill()
		k.deletePod(name)
	}
	refuses("no node answers", three, "upgrade", "log", chart)
	k.deploy("log", four)

	k.awaitOutput("log-0", remove, "is removed")
	has(t, k.deploy("log", three), "no node at another address")
	k.awaitOutput("log-2", "cluster health", "")
	has(t, k.exec("log-2", "", "consume lines -o start --exit-at-end"), "hello")
}

// Goal: a pod that is added to a single node behind Helm's back founds no second cluster, and joins once the value nodes is raised.
// Method: start the second pod from the template of one node.
func TestScaleFromOne(t *testing.T) {
	if !apart(t, thisImage(t)) {
		return
	}
	k := startKubernetes(t)
	k.deploy("log", "nodes: 1")
	has(t, k.failure("log", "log-1"), "raise-the-value-nodes")
	k.deploy("log", "nodes: 3")
	has(t, k.exec("log-1", "", "cluster ls"), "zone-0", "zone-1", "zone-2")
}

// issue does what cert-manager does for the Certificate of a release. The Secret also gets the CA's key, which no pod may see.
func (k *kubernetes) issue(authority *certs.Authority, release, values string) certs.Pair {
	request := render(k.t, release, values)["Certificate/"+release]
	var hosts []string
	for _, host := range request.get("spec.dnsNames").([]any) {
		if host != "localhost" { // a certificate of your own need not have it
			hosts = append(hosts, host.(string))
		}
	}
	pair, err := authority.Server(hosts...)
	check(k.t, err)
	name, ca := request.text("spec.secretName"), authority.Pair()
	files := object{"tls.crt": string(pair.Cert), "tls.key": string(pair.Key), "ca.crt": string(ca.Cert), "ca.key": string(ca.Key)}
	if _, err := k.try(http.MethodPatch, core+"/secrets/"+name, object{"stringData": files}); err != nil {
		k.createSecret(name, files)
	}
	return pair
}

// startS3 returns the endpoint of an S3 server for the pods, and creates the Secret s3 with its keys.
func (k *kubernetes) startS3() string {
	target, err := url.Parse(seaweedfs.Shared(k.t).Endpoint)
	check(k.t, err)
	l, err := net.Listen("tcp", bridgeIP+":0")
	check(k.t, err)
	proxy := &http.Server{Handler: httputil.NewSingleHostReverseProxy(target)}
	var serving sync.WaitGroup
	serving.Go(func() { _ = proxy.Serve(l) }) // it ends with an error
	k.t.Cleanup(func() {
		_ = proxy.Close()
		serving.Wait()
	})
	k.createSecret("s3", object{"AWS_ACCESS_KEY_ID": seaweedfs.S3AccessKey, "AWS_SECRET_ACCESS_KEY": seaweedfs.S3SecretKey})
	return "http://" + l.Addr().String()
}

// scrape requests the metrics of a pod as a ServiceMonitor says, and returns the status and the certificate of the response.
func (k *kubernetes) scrape(release, pod string, authenticate bool) (status int, certificate []byte) {
	monitor := k.read("/apis/monitoring.coreos.com/v1/namespaces/" + namespace + "/servicemonitors/" + release)
	endpoint, service := monitor.list("spec.endpoints")[0], k.read(core+"/services/"+release+"-members")
	if lacks(service.get("metadata.labels"), monitor.get("spec.selector.matchLabels")) != "" ||
		lacks(service.get("spec.ports"), []any{map[string]any{"name": endpoint.get("port")}}) != "" {
		k.t.Fatalf("%s does not select %s", monitor, service)
	}
	secret := func(path string) string { return k.secret(endpoint.text(path+".name"), endpoint.text(path+".key")) }
	trust := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: endpoint.text("tlsConfig.serverName")}
	trust.RootCAs.AppendCertsFromPEM([]byte(secret("tlsConfig.ca.secret")))
	target := url.URL{Scheme: endpoint.text("scheme"), Host: k.address(k.pods[pod], endpoint.text("port")), Path: endpoint.text("path")}
	if authenticate {
		target.User = url.UserPassword(secret("basicAuth.username"), secret("basicAuth.password"))
	}
	response, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}}).Get(target.String())
	check(k.t, err)
	check(k.t, response.Body.Close())
	return response.StatusCode, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: response.TLS.PeerCertificates[0].Raw})
}

// Goal: with TLS the pods form a cluster that requires authentication, no pod holds the CA's key, Prometheus and the hook get in, and a
// renewed certificate needs no restart. Method: be cert-manager and Prometheus.
func TestSecure(t *testing.T) {
	if !apart(t, thisImage(t)) {
		return
	}
	k := startKubernetes(t)
	authority, err := certs.NewAuthority("issuer")
	check(t, err)
	const values = "{security: {enabled: true, issuer: {name: a}}, monitoring: {serviceMonitor: {enabled: true, credentialsSecret: scraper}}}"
	k.issue(authority, "log", values)
	k.deploy("log", values)
	k.awaitOutput("log-0", "cluster health", "")
	for _, p := range k.pods {
		check(t, filepath.WalkDir(p.root+"/etc", func(path string, _ fs.DirEntry, err error) error {
			if text, _ := os.ReadFile(path); bytes.Contains(text, authority.Pair().Key) { // a folder has no text
				t.Errorf("%s has the CA's key in %s", p.name, path)
			}
			return err
		}))
	}

	k.createSecret("scraper", object{"username": "prometheus", "password": "of the scraper of this test"})
	k.exec("log-0", k.secret("scraper", "password"), "user add prometheus")
	k.exec("log-0", "", "acl allow prometheus describe cluster")
	if status, _ := k.scrape("log", "log-1", false); status != http.StatusUnauthorized {
		t.Errorf("without authentication: %d", status)
	}
	renewed := k.issue(authority, "log", values)
	for _, p := range k.pods {
		k.project(p)
	}
	for name := range k.pods {
		harness.Await(t, patience, func() bool {
			status, certificate := k.scrape("log", name, true)
			return status == http.StatusOK && bytes.HasPrefix(renewed.Cert, certificate)
		}, "%s serves its metrics with the renewed certificate", name)
	}
	k.deploy("log", values)
	has(t, k.rollBack("log"), "no node at another address")
}

// Goal: a release backs up on schedule and on request, encrypted and with tiered topics, and one install restores that with all replicas.
// A first pod that then loses its volume rejoins, and does not restore again. A pod with data does not start for another restore.
// Method: two releases with TLS, and a real S3 server.
func TestBackUpAndRestore(t *testing.T) {
	if !apart(t, thisImage(t)) {
		return
	}
	k := startKubernetes(t)
	authority, err := certs.NewAuthority("issuer")
	check(t, err)
	key, bucket := encrypted.NewKey(), "s3://"+seaweedfs.S3Bucket
	k.createSecret("keys", object{"object.keys": key.Line()})
	shared := fmt.Sprintf("security: {enabled: true, issuer: {name: a}}\ns3: {endpoint: %q, credentialsSecret: s3}\n"+
		"objectStore: {url: '%s/tiered', keySecret: keys}\n", k.startS3(), bucket)
	k.issue(authority, "old", shared)
	k.deploy("old", shared+"backup: {url: '"+bucket+"/old', interval: 10s}")
	k.awaitOutput("old-1", "backup ls", key.ID())
	k.exec("old-0", "", "topic create plain --replicas 3 --timeout 1m")
	k.exec("old-0", "", "topic create tiered --config remote.storage.enable=true --config local.retention.ms=1000 --timeout 1m")
	for _, topic := range []string{"plain", "tiered"} {
		k.exec("old-1", "before\n", "produce "+topic)
	}
	k.awaitOutput("old-0", "topic describe tiered --output json", `"local_start": 1`)
	var made object
	check(t, json.Unmarshal([]byte(k.exec("old-2", "", "backup create --output json")), &made))
	k.exec("old-1", "too late\n", "produce plain")

	k.issue(authority, "new", shared)
	k.deploy("new", shared+fmt.Sprintf("backup: {url: '%[1]s/new'}\nrestore: {url: '%[1]s/old', id: %q}", bucket, made.text("id")))
	for name := range k.pods {
		if strings.HasPrefix(name, "old") {
			k.pods[name].process.Kill()
		}
	}
	k.awaitOutput("new-1", "cluster health", "")
	k.exec("new-1", "after\n", "produce plain")
	k.awaitOutput("new-1", "cluster ok-to-stop "+k.nodeOf("new-0"), "can be stopped")
	k.deletePod("new-0")
	check(t, os.RemoveAll(claim("new-0")))
	k.sync("new")
	k.awaitOutput("new-0", "cluster health", "")
	for topic, want := range map[string]string{"plain": "before\nafter\n", "tiered": "before\n"} {
		if got := k.exec("new-0", "", "consume -o start --exit-at-end "+topic); got != want {
			t.Errorf("%s has %q", topic, got)
		}
	}

	k.deletePod("new-2") // it has joined, and starts again with its data
	k.sync("new")
	// Helm accepts this, since the StatefulSet reports no ready pod.
	other := fmt.Sprintf("backup: {url: '%[1]s/new'}\nrestore: {url: '%[1]s/old', id: other}", bucket)
	succeed(t, helm(t, k.kubeconfig, shared+other, "upgrade", "new", chart))
	has(t, k.failure("new", "new-2"), "began with another restore")
}

// Goal: with upgrade.hold, three nodes and a single one go from 0.3.0 to this build and back, and lose nothing. Method: helm upgrade and
// helm rollback, while a Kafka client writes numbers.
func TestHeldUpgrade(t *testing.T) {
	images := func() map[string]string {
		all := thisImage(t)()
		all["millstream:0.3.0"] = harness.EarlierBinary(t, "6a023fc3")
		return all
	}
	if !apart(t, images) {
		return
	}
	k := startKubernetes(t)
	for release, nodes := range map[string]string{"three": "nodes: 3\n", "one": "nodes: 1\n"} {
		first := release + "-0"
		k.deploy(release, nodes+"image: {tag: 0.3.0}")
		k.exec(first, "", "topic create numbers --timeout 1m")
		stop := k.writeNumbers(first)
		k.deploy(release, nodes+"upgrade: {hold: true}")
		k.deletePod(first) // its init container now finds an upgraded directory
		k.sync(release)
		has(t, k.exec(first, "", "cluster upgrade status"), "held open at 0.3.0")
		k.rollBack(release)
		count, read := stop(), strings.Fields(k.exec(first, "", "consume numbers -o start --exit-at-end"))
		for i := range max(count, len(read), 1) {
			if i >= len(read) || read[i] != strconv.Itoa(i) {
				t.Fatalf("%s: of %d acknowledged and %d read records, number %d differs", release, count, len(read), i)
			}
		}
	}
}

// writeNumbers writes 0, 1, 2 and so on through the advertised Kafka addresses. stop returns how many were acknowledged.
func (k *kubernetes) writeNumbers(pod string) (stop func() int) {
	hosts := maps.Clone(k.hosts)
	hosts["bootstrap"] = k.ips[pod]
	client, err := kgo.NewClient(kgo.SeedBrokers("bootstrap:9092"), kgo.DefaultProduceTopic("numbers"), kgo.UnknownTopicRetries(-1),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			host, port, _ := net.SplitHostPort(address) // an unknown host fails below
			return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(hosts[host], port))
		}))
	check(k.t, err)
	k.t.Cleanup(client.Close)
	var stopped atomic.Bool
	written := make(chan int, 1)
	go func() {
		count := 0
		for ; !stopped.Load(); count++ {
			if err = client.ProduceSync(k.t.Context(), kgo.StringRecord(strconv.Itoa(count))).FirstErr(); err != nil {
				break
			}
		}
		written <- count
	}()
	return func() int {
		stopped.Store(true)
		harness.Await(k.t, patience, func() bool { return len(written) > 0 }, "the last record is acknowledged")
		count := <-written
		check(k.t, err)
		return count
	}
}
