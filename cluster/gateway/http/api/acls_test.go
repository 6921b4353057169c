//go:build node || integration

package api_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/proto/access"
)

// login sends a user's password with each request.
type login struct {
	way            http.RoundTripper
	user, password string
}

func passwordOf(user string) string { return "the long password of " + user }

func (l login) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.SetBasicAuth(l.user, l.password)
	return l.way.RoundTrip(r)
}

// secured starts a node with authentications, and returns how to ask it as admin and as a user without ACLs.
func secured(t *testing.T) (admin, user testNode) {
	ca, err := certs.NewAuthority("tests")
	check(t, err)
	pair, err := ca.Server("127.0.0.1")
	check(t, err)
	dir := t.TempDir()
	files := cluster.TLS{Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")}
	check(t, os.WriteFile(files.Cert, pair.Cert, 0o600))
	check(t, os.WriteFile(files.Key, pair.Key, 0o600))
	d := start(t, cluster.Config{AutoCreateTopics: true, Security: cluster.Security{TLS: files, AdminPassword: passwordOf("admin")}})
	check(t, d.Client().SetPassword(d.ctx, "ann", passwordOf("ann")))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.Pair().Cert)
	as := func(name string) testNode {
		way := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}
		t.Cleanup(way.CloseIdleConnections)
		d.base, d.plain = "https://"+d.HTTPAddr(), &http.Client{Transport: login{way, name, passwordOf(name)}}
		d.http = routertest.Client(t, d.base, d.plain.Transport)
		return d
	}
	return as("admin"), as("ann")
}

func (d testNode) rule(kind access.Kind, name string, op access.Operation, permission access.Permission) {
	d.t.Helper()
	check(d.t, d.Client().CreateRules(d.ctx, access.Rule{
		Principal: access.UserPrefix + "ann", Host: "*", Permission: permission, Kind: kind, Pattern: access.Literal, Name: name, Operation: op,
	}))
}

// Goal: every route takes its ACL, and who lacks it learns nothing. Method: a user without ACLs asks for all; then ACLs are given
// one by one, which is the control, and one is taken away under a follower.
func TestRights(t *testing.T) {
	t.Parallel()
	admin, ann := secured(t)
	admin.register()
	admin.want(200, "", "POST topics/in/records?key=k", "x")
	admin.want(200, "", "POST groups/g/reset", `{"to":"0","topic":"t","execute":true}`)
	admin.run()
	admin.until(`"key":"k"`, "GET apps/shop/stores/all/rows")
	for _, list := range []string{"topics", "groups", "apps"} {
		ann.want(200, `{"`+list+`":[]}`, "GET "+list, "")
	}
	const reset, settings = `{"to":"1","execute":true}`, `{"configs":{"retention.ms":"5000000"}}`
	for request, body := range map[string]string{
		"POST topics": `{"name":"new"}`, "GET topics/t": "", "PATCH topics/t": settings, "DELETE topics/t": "", "POST topics/t/records": "x",
		"GET topics/t/records": "", "GET topics/ghost": "", "GET topics/ghost/records": "", "POST topics/ghost/records": "x",
		"GET groups/g": "", "GET groups/ghost": "", "DELETE groups/g": "", "POST groups/g/reset": reset, "GET apps/shop": "",
		"POST apps/shop/skip": `{"topic":"t","partition":0,"offset":0}`, "POST apps/shop/forget": "",
		"DELETE apps/shop?state=keep": "",
		"POST apps/shop/pause":        "", "POST apps/shop/resume": "", "POST apps/shop/reset": "", "GET apps/shop/stores/all/rows": "",
		"GET cluster": "",
	} {
		ann.want(403, "AUTHORIZATION_FAILED", request, body)
	}
	for _, c := range []struct {
		kind          access.Kind
		name          string
		op            access.Operation
		request, body string
		status        int
		text          string
	}{
		{access.Topic, "t", access.Describe, "GET topics/t", "", 200, `"configs":[]`},
		{access.Topic, "t", access.Write, "POST topics/t/records", "x", 200, ""},
		{access.Topic, "t", access.AlterConfigs, "PATCH topics/t", settings, 200, `"5000000"`},
		{access.Topic, "t", access.Alter, "PATCH topics/t", `{"partitions":9}`, 200, `"partition":8`},
		{access.Group, "g", access.Read, "GET groups/g", "", 200, `"committed":0`},
		{access.Topic, "t", access.Read, "POST groups/g/reset", reset, 200, `"done":true`},
		{access.Group, "g", access.DescribeConfigs, "GET groups/g/configs", "", 200, `"share.auto.offset.reset"`},
		{access.Group, "g", access.AlterConfigs, "PATCH groups/g/configs", `{"configs":{"share.delivery.count.limit":3}}`, 204, ""},
		{access.Cluster, access.ClusterName, access.DescribeConfigs, "GET cluster/configs", "", 200, `"log.retention.ms"`},
		{access.Cluster, access.ClusterName, access.AlterConfigs, "PATCH cluster/configs", `{"configs":{"log.retention.ms":-1}}`, 204, ""},
		{access.Group, "g", access.Delete, "DELETE groups/g", "", 204, ""},
		{access.Topic, "new", access.Create, "POST topics", `{"name":"new"}`, 201, `"partitions":[]`},
		{access.Topic, "new", access.Delete, "DELETE topics/new", "", 204, ""},
		{access.Topic, "shop-", access.Describe, "GET apps/shop", "", 200, ""},
		{access.Topic, "shop-all-changelog", access.Read, "GET apps/shop/stores/all/rows", "", 200, `"key":"k"`},
		{access.Topic, "shop-", access.Alter, "POST apps/shop/pause", "", 204, ""},
		{access.Cluster, access.ClusterName, access.Describe, "GET cluster", "", 200, ""},
	} {
		ann.want(403, "AUTHORIZATION_FAILED", c.request, c.body)
		admin.rule(c.kind, c.name, c.op, access.Allow)
		ann.want(c.status, c.text, c.request, c.body)
	}

	admin.want(200, "", "POST topics/copy/records", ann.want(200, "value_schema", "GET topics/t/records?limit=1&partition=0", ""), lines)
	admin.rule(access.Topic, "copy", access.Read, access.Allow)
	next := ann.follow("topics/t/records?follow&from=latest")
	admin.rule(access.Topic, "t", access.All, access.Deny)
	admin.want(200, "", "POST topics/t/records", "secret")
	if l := next(); l.Error == nil || l.Error.Code != "TOPIC_AUTHORIZATION_FAILED" {
		t.Errorf("a follower whose right has gone: %+v", l)
	}
	if got := ann.want(200, `"offset":0`, "GET topics/copy/records", ""); strings.Contains(got, "amount") {
		t.Errorf("the schema of a hidden subject shows: %s", got)
	}
}
