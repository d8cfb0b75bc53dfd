# Certificates by cert-manager, reached from outside, watched.
tls:
  source: certManager
  certManager:
    nodes: {name: konik-nodes, kind: Issuer}
    clients: {name: company, kind: ClusterIssuer}
clients:
  service: {type: LoadBalancer, port: 443, annotations: {example.org/internal: "true"}}
  hosts: [konik.example.org, 192.0.2.7, "2001:db8::7"]
  advertisedAddresses: [konik.example.org:443]
monitoring: {serviceMonitor: true, alerts: true, dashboards: true, labels: {release: prometheus}}
backup:
  schedule: "0 2 * * *"
  continuous: true
  keepFor: 3d
  baseEvery: 12h
  place: s3://backups/konik
  env: [{name: AWS_REGION, value: eu-central-1}]
