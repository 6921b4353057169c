apiVersion: v2
name: millstream
description: A cluster of Millstream, an event streaming engine for Kafka, NATS and PostgreSQL clients
type: application
# A release packages the chart with its own version in both fields.
version: 0.4.0-dev
appVersion: 0.4.0-dev
kubeVersion: ">=1.27.0-0"
home: https://github.com/millstream-io/millstream
keywords: [streaming, kafka, nats, sql]
annotations:
  artifacthub.io/license: Apache-2.0
