//go:build node || integration

package api_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/proto/access"
)

// openAsAdmin starts a node that requires passwords, which loopback allows without TLS.
func openAsAdmin(t *testing.T, c cluster.Config) testNode {
	t.Helper()
	c.Security.AdminPassword = passwordOf("admin")
	return start(t, c).signIn("admin", passwordOf("admin"))
}

func (d testNode) signIn(user, password string) testNode {
	d.t.Helper()
	transport := &http.Transport{}
	d.t.Cleanup(transport.CloseIdleConnections)
	d.plain = &http.Client{Transport: login{transport, user, password}}
	d.http = routertest.Client(d.t, d.base, d.plain.Transport)
	return d
}

// newUser creates a user with ACLs like "read topic orders", and signs it in.
func (d testNode) newUser(name string, acls ...string) testNode {
	d.t.Helper()
	d.want(204, "", "POST users", fmt.Sprintf(`{"name":%q,"password":%q}`, name, passwordOf(name)))
	for _, acl := range acls {
		d.want(200, "", "POST acls", aclBody(name+" allow "+acl))
	}
	return d.signIn(name, passwordOf(name))
}

// aclBody is a request with one ACL like "ann allow read topic orders".
func aclBody(words string) string {
	w := append(strings.Fields(words), "")
	return fmt.Sprintf(`{"acls":[{"user":%q,"permission":%q,"operation":%q,"resource_type":%q,"name":%q}]}`, w[0], w[1], w[2], w[3], w[4])
}

// acceptsPassword signs in on a new connection.
func (d testNode) acceptsPassword(user, password string) bool {
	d.t.Helper()
	response, err := (&http.Client{Transport: login{&http.Transport{DisableKeepAlives: true}, user, password}}).Get(d.base + "/api/v1/whoami")
	check(d.t, err)
	check(d.t, response.Body.Close())
	return response.StatusCode == http.StatusOK
}

// Goal: users, ACLs and quotas that HTTP changes take effect. Method: their effect on requests, and the Go client's view of them.
func TestAdminUsersACLsAndQuotas(t *testing.T) {
	t.Parallel()
	admin := openAsAdmin(t, cluster.Config{})
	ann := admin.newUser("a/nn", "describe-configs cluster", "read topic t", "write topic t")
	ann.want(200, `"user":"a/nn","method":"password","host":"127.0.0.1","super":false,"expires_ms":-1,`+
		`"cluster_operations":["describe-configs"]`, "GET whoami", "")
	admin.want(400, "already exists", "POST users", `{"name":"a/nn","password":"other"}`)
	admin.want(400, "empty", "POST users", `{"name":"bob"}`)
	admin.want(404, "security.admin", "PATCH users/admin", `{"password":"other"}`)
	admin.want(200, `{"total":1,"users":[{"name":"a/nn","mechanisms":["SCRAM-SHA-256","SCRAM-SHA-512"]}]}`, "GET users", "")

	admin.want(200, `"total":2`, "GET acls?user=a/nn&resource_type=topic", "")
	admin.want(200, `"operation":"write","resource_type":"topic","name":"t","prefix":false}],"total":2`,
		"GET acls?contains=TOPIC&offset=1", "")
	admin.want(400, "limit", "GET acls?limit=1001", "")
	for _, malformed := range []string{
		"", `{"acls":[{}]}`, aclBody("a/nn allow read topic"), aclBody("a/nn maybe read topic t"),
		strings.Replace(aclBody("a/nn allow read topic t"), `"user"`, `"hots":"10.0.0.1","user"`, 1),
	} {
		admin.want(400, "INVALID_REQUEST", "POST acls", malformed)
		admin.want(400, "INVALID_REQUEST", "POST acls/delete", malformed)
	}
	admin.want(400, "does not apply", "POST acls", aclBody("a/nn allow write group g"))
	admin.want(404, "", "POST acls/delete", aclBody("* allow all topic *"))
	admin.want(200, "", "POST acls/delete", aclBody("a/nn allow write topic t"))
	ann.want(200, `"allowed":true`, "GET acls/explain?user=a/nn&operation=read&resource_type=topic&name=t", "")
	ann.want(200, `"allowed":false`, "GET acls/explain?user=a/nn&operation=write&resource_type=topic&name=t", "")
	admin.want(200, `"warning"`, "POST acls", aclBody("bob allow read topic orders-*"))

	admin.want(204, "", "PATCH quotas", `{"user":"bob","default_client_id":true,"limits":{"producer_byte_rate":50,"request_percentage":7.5}}`)
	admin.want(204, "", "PATCH quotas", `{"user":"bob","default_client_id":true,"limits":{"producer_byte_rate":null}}`)
	admin.want(400, "speed", "PATCH quotas", `{"user":"bob","limits":{"speed":1}}`)
	ann.want(200, `"default_client_id":true,"limits":{"request_percentage":7.5}}]`, "GET quotas", "")
	if quotas, err := admin.Client().Quotas(admin.ctx); err != nil || len(quotas) != 1 || quotas[0].Limits[access.RequestTime] != 7.5 {
		t.Errorf("the quotas are %v, %v", quotas, err)
	}

	admin.want(204, "", "PATCH users/a%2Fnn", `{"password":"the new one"}`)
	if admin.acceptsPassword("a/nn", passwordOf("a/nn")) || !admin.acceptsPassword("a/nn", "the new one") {
		t.Error("the password has not changed")
	}
	admin.want(204, "", "DELETE users/a%2Fnn", "")
	ann.want(401, "", "GET whoami", "")
}

// Goal: nobody loses the right to manage ACLs by accident. Method: each way to lose it, a harmless change, and force.
func TestAdminLockOut(t *testing.T) {
	t.Parallel()
	ann := openAsAdmin(t, cluster.Config{}).newUser("ann", "alter cluster", "all cluster")
	ann.want(200, "", "POST acls/delete", aclBody("ann allow all cluster"))
	ann.want(200, "", "POST acls", aclBody("bob deny all cluster"))
	ann.want(412, "lock you out", "POST acls/delete", aclBody("ann allow alter cluster"))
	ann.want(412, "lock you out", "POST acls", aclBody("* deny all cluster"))
	ann.want(412, "lock you out", "POST acls", aclBody("ann deny describe cluster"))
	ann.want(412, "lock you out", "DELETE users/ann", "")
	ann.want(200, "", "POST acls/delete?force", aclBody("ann allow alter cluster"))
	ann.want(403, "", "GET acls", "")
}
