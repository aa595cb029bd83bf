from django.contrib.auth.decorators import login_required
from django.contrib.auth.views import LoginView
from django.urls import path

from .urls import front_page

urlpatterns = [path("", login_required(front_page)), path("accounts/login/", LoginView.as_view())]
