package main

// chartSuites render the Helm chart, install it in a Kubernetes API server, and run its pods as processes.
func chartSuites() []step {
	const folders = "cmd/release/chart/... cmd/millstream/deploy/chart/... "
	server := func(more ...string) []string { return append(more, "helm", "kube-apiserver", "etcd", "root", "ip") }
	chart := func(run, skip string) goTest {
		return goTest{packages: "./cmd/millstream/deploy/chart", run: run, skip: skip}
	}
	return []step{
		suite("chart/values", 110, folders+"cmd/millstream/deploy/...", server(),
			chart("", names("Scale", "Secure", "BackUp", "HeldUpgrade"))),
		suite("chart/pods", 130, folders+"cluster/internal/membership/...", server("weed"), chart(names("Scale", "Secure", "BackUp"), "")),
		suite("chart/upgrade", 130, folders, server("commit/"+release3), chart(names("HeldUpgrade"), "")),
	}
}
