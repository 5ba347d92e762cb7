SECRET_KEY = "only-for-this-example"
INSTALLED_APPS = ["shop"]

# The environment variable CELERY_BROKER_URL overrides this, for example to switch back to Redis.
CELERY_BROKER_URL = "corvo://localhost:8080"
