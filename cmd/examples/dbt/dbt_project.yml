# A dbt project over a captured PostgreSQL database. docs/start/dbt.md runs it step by step.
name: store
profile: store
flags:
  send_anonymous_usage_stats: false
models:
  store:
    staging:
      # Each run would replace a view, and build the materialized views that read it again.
      +materialized: ephemeral
    marts:
      +materialized: materialized_view
      # Waits until a new view has caught up, so that its tests see all rows.
      +post-hook: "refresh materialized view {{ this }}"
