package transform_test

import (
	"fmt"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// The transforms of a connector are tried without a node, a topic or the external system.
func Example() {
	chain, problems := transform.NewChain(connect.Config{
		"transforms":                   "hide,drop,route",
		"transforms.hide.type":         "MaskPattern",
		"transforms.drop.type":         "ReplaceField",
		"transforms.drop.exclude":      "user.password",
		"transforms.route.type":        "RegexRouter",
		"transforms.route.regex":       "raw-(.*)",
		"transforms.route.replacement": "clean-$1",
	}, transform.BuiltIn())
	if problems != nil {
		fmt.Println(problems)
		return
	}
	tree, _ := data.ParseJSON([]byte(`{"user":{"name":"ada","password":"1815"},"line":"login from 1.2.3.95"}`))
	r := connect.Record{Topic: "raw-logins", Value: data.Value{Tree: tree}}
	keep, err := chain.Apply(&r)
	fmt.Println(keep, err, r.Topic, string(data.AppendJSON(nil, r.Value)))
	// Output: true <nil> clean-logins {"user":{"name":"ada"},"line":"login from 1.2.3.XXX"}
}
