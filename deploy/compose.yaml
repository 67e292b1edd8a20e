# Three silos on one machine, and optionally Prometheus and Grafana. docs/deployment.md has the procedures.
# "CHANGE" marks what to adapt for your own application. The first start generates the secrets.
name: shop

x-settings: &settings
  ASPNETCORE_URLS: http://*:8080
  Orleans__Endpoints__SiloPort: "11111"
  # CHANGE: 30000, if Orleans clients connect to the silos.
  Orleans__Endpoints__GatewayPort: "0"
  # List every silo that you add, up to nine. Those that do not vote are spares, which replace a lost voter.
  Orleans__Clustering__Voters: s1=s1:11311,s2=s2:11311,s3=s3:11311
  Orleans__Clustering__VoterCount: "3"
  Orleans__Raft__DataDirectory: /data/raft
  Orleans__Raft__HoldsReplicas: "true"
  Orleans__Raft__Admin__Url: http://*:8081
  # A backup every day and an increment every five minutes, once the file .env beside this one names a bucket. The
  # endpoint is for a server other than Amazon S3.
  Orleans__Raft__Backup__Interval: ${BACKUP_BUCKET:+1.00:00:00}
  Orleans__Raft__Backup__IncrementInterval: ${BACKUP_BUCKET:+00:05:00}
  Orleans__Raft__Backup__S3__Bucket: ${BACKUP_BUCKET:-}
  Orleans__Raft__Backup__S3__Region: ${BACKUP_REGION:-}
  Orleans__Raft__Backup__S3__ServiceUrl: ${BACKUP_ENDPOINT:-}
  Orleans__Raft__Backup__S3__AccessKey: ${BACKUP_ACCESS_KEY:-}
  Orleans__Raft__Backup__S3__SecretKey: ${BACKUP_SECRET_KEY:-}
  # For "docker compose exec s1 orleans-raft status".
  ORLEANS_RAFT_URL: http://localhost:8081
  ORLEANS_RAFT_TOKEN_FILE: /secrets/Orleans__Raft__Admin__Token

# The silos must not depend on each other: the cluster's first start needs all three at once.
x-silo: &silo
  # CHANGE: "image: NAME:TAG" instead, for an image that is already built.
  build: &build
    context: ..
    dockerfile: deploy/Dockerfile
  depends_on:
    secrets: { condition: service_completed_successfully }
  # Each file in /secrets becomes a variable.
  entrypoint:
    - sh
    - -ec
    - for file in /secrets/Orleans__*; do value=$$(cat "$$file"); export "$${file##*/}=$$value"; done; exec "$$@"
    - silo
  # CHANGE: your silo's assembly.
  command: [dotnet, WebSilo.dll]
  # Orleans ends the process of a silo that was declared dead, and expects it to be started again.
  restart: unless-stopped
  # .NET gives a host 30 s to stop.
  stop_grace_period: 45s
  # CHANGE: at least 512 MiB, plus what your grains keep in memory. The caches follow this limit.
  mem_limit: 1g
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  healthcheck:
    # The image has neither curl nor wget.
    test:
      - CMD
      - bash
      - -c
      - exec 3<>/dev/tcp/127.0.0.1/8080 && printf 'GET /traffic HTTP/1.0\r\n\r\n' >&3 && grep -q '^HTTP/1.1 200' <&3
    interval: 5s
    timeout: 5s
    retries: 3
    start_period: 10m

services:
  # Writes each secret into a volume: the value in .env, or else the former one, or else a new one.
  secrets:
    # CHANGE: the silos' image.
    build: *build
    network_mode: none
    read_only: true
    cap_drop: [ALL]
    environment:
      CLUSTERING_SECRET: ${CLUSTERING_SECRET:-}
      ADMIN_TOKEN: ${ADMIN_TOKEN:-}
      VIEW_TOKEN: ${VIEW_TOKEN:-}
    volumes: ["secrets:/secrets"]
    entrypoint:
      - sh
      - -ec
      - |
        cd /secrets
        umask 077
        keep() {
          [ -n "$$2" ] || [ ! -s "$$1" ] || return 0
          printf %s "$${2:-$$(od -An -v -N32 -tx1 /dev/urandom | tr -d ' \n')}" >new
          chmod "$$3" new
          sync new
          mv new "$$1"
          sync .
        }
        keep Orleans__Clustering__Secret "$$CLUSTERING_SECRET" 600
        keep Orleans__Raft__Admin__Token "$$ADMIN_TOKEN" 600
        # Prometheus runs as another user.
        keep Orleans__Raft__Admin__ViewToken "$$VIEW_TOKEN" 644

  s1:
    <<: *silo
    environment:
      <<: *settings
      Orleans__Name: s1
    volumes: ["s1:/data", "secrets:/secrets:ro"]
    # The application, and the console.
    ports: ["127.0.0.1:8001:8080", "127.0.0.1:8091:8081"]

  s2:
    <<: *silo
    environment:
      <<: *settings
      Orleans__Name: s2
    volumes: ["s2:/data", "secrets:/secrets:ro"]
    ports: ["127.0.0.1:8002:8080", "127.0.0.1:8092:8081"]

  s3:
    <<: *silo
    environment:
      <<: *settings
      Orleans__Name: s3
    volumes: ["s3:/data", "secrets:/secrets:ro"]
    ports: ["127.0.0.1:8003:8080", "127.0.0.1:8093:8081"]

  prometheus:
    profiles: [monitoring]
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    volumes:
      - ./monitoring/prometheus-compose.yaml:/etc/prometheus/prometheus.yml:ro
      - ./monitoring/alerts.yaml:/etc/prometheus/alerts.yaml:ro
      - prometheus:/prometheus
      - secrets:/secrets:ro
    depends_on:
      secrets: { condition: service_completed_successfully }
    ports: ["127.0.0.1:9090:9090"]

  grafana:
    profiles: [monitoring]
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    environment:
      # Visitors may look at the dashboard, and there is no account with a default password.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboard.json
    volumes:
      - ./monitoring/grafana-datasource.yaml:/etc/grafana/provisioning/datasources/prometheus.yaml:ro
      - ./monitoring/dashboard.json:/etc/grafana/dashboard.json:ro
    ports: ["127.0.0.1:3000:3000"]

volumes:
  secrets:
  s1:
  s2:
  s3:
  prometheus:
